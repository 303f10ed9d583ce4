package contract_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
)

func TestPresets_AreValid(t *testing.T) {
	t.Parallel()
	names := contract.PresetNames()
	if len(names) != 9 || !slices.IsSorted(names) {
		t.Errorf("got %v, want nine in order", names)
	}
	for _, name := range names {
		p, found := contract.Preset(name)
		if err := contract.ValidatePolicy(p); err != nil || !found || p.Name != name {
			t.Errorf("%s: %+v, %v", name, p, err)
		}
	}
	if _, found := contract.Preset("missing"); found {
		t.Error("found a preset that does not exist")
	}
}

// A rule that AsChange omits would keep its old value when a preset or a file is applied.
func TestAsChange_SetsEveryField(t *testing.T) {
	t.Parallel()
	change := reflect.ValueOf(contract.PolicyAsChange(contract.DefaultPolicy()))
	for _, field := range reflect.VisibleFields(change.Type()) {
		if field.Anonymous {
			continue // its fields are visible too
		}
		name := field.Name
		if given := !change.FieldByIndex(field.Index).IsNil(); given != (name != "IfMatch") {
			t.Errorf("%s: given %v", name, given)
		}
	}
}
