package fsm

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

// visitFields calls visit for each field of this package's structs that t reaches, with the field's type and with each
// type that its pointers, slices and maps hold.
func visitFields(t reflect.Type, seen map[reflect.Type]bool, visit func(field string, t reflect.Type)) {
	if seen[t] || t.Kind() != reflect.Struct || t.PkgPath() != reflect.TypeFor[state]().PkgPath() {
		return
	}
	seen[t] = true
	containers := []reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}
	for field := range t.Fields() {
		name, held := t.Name()+"."+field.Name, field.Type
		for ; slices.Contains(containers, held.Kind()); held = held.Elem() {
			visit(name, held)
		}
		visit(name, held)
		visitFields(held, seen, visit)
	}
}

func TestRecordPools_ListEveryPool(t *testing.T) {
	t.Parallel()
	var pools []string
	visitFields(reflect.TypeFor[state](), map[reflect.Type]bool{}, func(field string, held reflect.Type) {
		if strings.HasPrefix(held.Name(), "Pool[") {
			pools = append(pools, field)
		}
	})
	if got := len(new(state).recordPools()); got != len(pools) {
		t.Errorf("recordPools lists %d of %v", got, pools)
	}
}

func TestState_HoldsNoPointerToRecords(t *testing.T) {
	t.Parallel()
	pointers := []reflect.Type{
		reflect.TypeFor[*sessionRec](), reflect.TypeFor[*sessionLinks](), reflect.TypeFor[*siblingLinks](),
		reflect.TypeFor[*treapNode](), reflect.TypeFor[*userRec](), reflect.TypeFor[*userLinks](),
	}
	visitFields(reflect.TypeFor[state](), map[reflect.Type]bool{}, func(field string, held reflect.Type) {
		if slices.Contains(pointers, held) {
			t.Errorf("%s holds a %v, which packing invalidates; store the slot", field, held)
		}
	})
}

func TestState_HoldsNoUnboundedGoMap(t *testing.T) {
	t.Parallel()
	small := []string{
		"ownerNodeTable.indexes", "userTable.applications", "observers.listeners", "snapshotHold.takenBytes",
		"pauses.until",
	}
	visitFields(reflect.TypeFor[state](), map[reflect.Type]bool{}, func(field string, held reflect.Type) {
		if held.Kind() == reflect.Map && !slices.Contains(small, field) {
			t.Errorf("%s never shrinks; use a mem.Map", field)
		}
	})
}
