package transport_test

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// hashicorp/raft#612: pipelines have left followers behind. Raft must not get one, even if the inner transport supports
// it.
func TestPipeline_Disabled(t *testing.T) {
	t.Parallel()
	peer := bareTCP(t)
	bare, err := bareTCP(t).AppendEntriesPipeline("id", peer.LocalAddr())
	if err != nil {
		t.Fatalf("without the guard: %v", err)
	}
	defer bare.Close()
	_, err = overTCP(t).AppendEntriesPipeline("id", peer.LocalAddr())
	if !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("with the guard: %v", err)
	}
}
