package policyfield_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/session"
)

// setFields returns the names of the fields of a struct that are not zero.
func setFields(value any) (names []string) {
	v := reflect.ValueOf(value)
	for _, field := range reflect.VisibleFields(v.Type()) {
		if !field.Anonymous && !v.FieldByIndex(field.Index).IsZero() {
			names = append(names, field.Name)
		}
	}
	return names
}

func TestAll_DeclaresEachFieldOnce(t *testing.T) {
	t.Parallel()
	samples := map[policyfield.Kind]any{
		policyfield.Bool: true, policyfield.Limit: 1, policyfield.Enum: "x",
		policyfield.Duration: time.Second, policyfield.AutoDuration: time.Second,
	}
	rows := map[string]int{"Name": 1, "Version": 1, "IfMatch": 1} // these are no settings
	for _, f := range policyfield.All() {
		var policy session.Policy
		var change session.PolicyChange
		f.Set(&policy, samples[f.Kind])
		f.SetChange(&change, samples[f.Kind])
		inPolicy, inChange := setFields(policy), setFields(change)
		if !slices.Equal(inPolicy, inChange) {
			t.Errorf("%s sets %v in a policy, but %v in a change", f.Name, inPolicy, inChange)
		}
		rows[inPolicy[0]]++
	}
	for _, structType := range []reflect.Type{reflect.TypeFor[session.Policy](), reflect.TypeFor[session.PolicyChange]()} {
		for _, field := range reflect.VisibleFields(structType) {
			if !field.Anonymous && rows[field.Name] != 1 {
				t.Errorf("%s.%s has %d rows in policyfield.All, want 1", structType, field.Name, rows[field.Name])
			}
		}
	}
}

func TestAll_RowsAreComplete(t *testing.T) {
	t.Parallel()
	for _, f := range policyfield.All() {
		isDuration := f.Kind == policyfield.Duration || f.Kind == policyfield.AutoDuration
		switch {
		case f.Help == "":
			t.Errorf("%s has no Help", f.Name)
		case isDuration != strings.HasSuffix(f.Name, "_s"):
			t.Errorf("%s: the names of durations, and no others, end in _s", f.Name)
		case f.Kind == policyfield.Enum && !slices.Contains(f.Choices, fmt.Sprint(f.Default)):
			t.Errorf("%s: the default %v is not among the choices %v", f.Name, f.Default, f.Choices)
		}
	}
}
