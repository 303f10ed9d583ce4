package fsm

import (
	"reflect"
	"testing"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
)

func countRefs(t reflect.Type) (count int) {
	if t == reflect.TypeFor[mem.Ref]() {
		return 1
	}
	if t.Kind() == reflect.Struct {
		for field := range t.Fields() {
			count += countRefs(field.Type)
		}
	}
	return count
}

func TestBlobs_ListEveryReference(t *testing.T) {
	t.Parallel()
	for _, record := range []interface{ blobs() []*mem.Ref }{&sessionRec{}, &optionalFields{}, &userRec{}} {
		if got, want := len(record.blobs()), countRefs(reflect.TypeOf(record).Elem()); got != want {
			t.Errorf("%T.blobs lists %d references of %d", record, got, want)
		}
	}
}
