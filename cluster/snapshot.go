package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"google.golang.org/protobuf/proto"
)

// A snapshot consists of the magic, the header length (4 bytes, big-endian), the header (protobuf) and the
// StateMachine's data. The snapshot store adds the checksum.
const (
	snapshotMagic   = "HYDRASNP"
	snapshotVersion = 1
	// maxHeaderBytes bounds the header: the member table and the removed ids.
	maxHeaderBytes = 4 << 20
)

// fsmSnapshot is a captured state that is yet to be written.
type fsmSnapshot struct {
	header *clusterpb.SnapshotHeader
	app    Snapshot
}

// snapshotHeader describes the current state. The same log yields the same bytes.
func (f *raftFSM) snapshotHeader() *clusterpb.SnapshotHeader {
	return &clusterpb.SnapshotHeader{
		Version:      snapshotVersion,
		ClusterId:    f.clusterID(),
		AppliedIndex: f.index,
		AppliedTerm:  f.term,
		Leadership:   &clusterpb.Leadership{NodeId: f.leader.NodeID, Epoch: f.leader.Epoch},
		Members:      f.table.all(),
		RemovedIds:   f.table.removedIDs(),
	}
}

// checkSnapshotHeader rejects unsupported versions and snapshots of other clusters.
func (f *raftFSM) checkSnapshotHeader(h *clusterpb.SnapshotHeader) error {
	if h.GetVersion() != snapshotVersion {
		return fmt.Errorf("snapshot has version %d, this program reads version %d", h.GetVersion(), snapshotVersion)
	}
	if id := f.clusterID(); h.GetClusterId() != id {
		return fmt.Errorf("snapshot belongs to cluster %s, this node belongs to cluster %s", h.GetClusterId(), id)
	}
	return nil
}

// Persist writes the snapshot. It runs concurrently with later applies.
func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.write(sink); err != nil {
		return errors.Join(fmt.Errorf("write snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

func (s *fsmSnapshot) write(w io.Writer) error {
	if err := writeHeader(w, s.header); err != nil {
		return err
	}
	_, err := s.app.WriteTo(w)
	return err
}

// Release releases the application's snapshot.
func (s *fsmSnapshot) Release() { s.app.Release() }

func writeHeader(w io.Writer, h *clusterpb.SnapshotHeader) error {
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(h)
	if err != nil {
		return err
	}
	if len(body) > maxHeaderBytes {
		return fmt.Errorf("header has %d bytes, at most %d", len(body), maxHeaderBytes)
	}
	front := binary.BigEndian.AppendUint32([]byte(snapshotMagic), uint32(len(body)))
	_, err = w.Write(append(front, body...))
	return err
}

func readHeader(r io.Reader) (*clusterpb.SnapshotHeader, error) {
	front := make([]byte, len(snapshotMagic)+4)
	if _, err := io.ReadFull(r, front); err != nil {
		return nil, fmt.Errorf("read snapshot header: %w", err)
	}
	if string(front[:len(snapshotMagic)]) != snapshotMagic {
		return nil, errors.New("read snapshot header: not a snapshot")
	}
	n := binary.BigEndian.Uint32(front[len(snapshotMagic):])
	if n > maxHeaderBytes {
		return nil, fmt.Errorf("read snapshot header: %d bytes, at most %d", n, maxHeaderBytes)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, fmt.Errorf("read snapshot header: %w", err)
	}
	h := new(clusterpb.SnapshotHeader)
	if err := proto.Unmarshal(body, h); err != nil {
		return nil, fmt.Errorf("decode snapshot header: %w", err)
	}
	return h, nil
}
