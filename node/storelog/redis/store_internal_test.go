package redis

import (
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// A server keeps the version of each entry until the log is compacted. The test is not parallel: it measures the heap.
func TestRecordVersion_RetainsNoValue(t *testing.T) {
	const valueBytes = 4 << 20
	record, err := recordFromReply("entry", goredis.NewStringResult(newVersion()+strings.Repeat("x", valueBytes), nil))
	if err != nil || len(record.Value) != valueBytes {
		t.Fatalf("got %d bytes and %v, want %d", len(record.Value), err, valueBytes)
	}
	record.Value = nil
	if got := testutil.ReleasedBytes(func() { record.Version = "" }); got > valueBytes/2 {
		t.Errorf("the version has retained %d bytes", got)
	}
}
