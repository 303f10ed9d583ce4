package redis_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

func TestRestore_ClosesConnectionsInsteadOfLoggingThemOut(t *testing.T) {
	t.Parallel()
	h := start(t)
	pinging, writing := h.open(), h.open()
	policy := &fsmpb.PutPolicy{
		Name: "default", Mode: fsmpb.PutPolicy_MODE_PUT, IdleMs: new(int64(60_000)), AbsoluteMs: new(int64(0)),
		TouchWindowMs: new(int64(0)), RotateGraceMs: new(int64(0)),
		AttributesWrite: fsmpb.AttributesWriter_ATTRIBUTES_WRITER_SERVICE,
	}
	begin := &fsmpb.BeginImport{
		Origin: "backup", History: 1, Version: 1, Restart: true,
		Policies: []*fsmpb.StoredPolicy{{Policy: policy, Version: 1}},
	}
	result, _, err := h.node.Log.Submit(t.Context(), &fsmpb.Command{Kind: &fsmpb.Command_BeginImport{BeginImport: begin}})
	if err != nil || result.GetRejection() != nil {
		t.Fatalf("begin the restore: %v, %v", result, err)
	}
	pinging.play(closed, "PING")
	writing.play(closed, "SET k v")
}
