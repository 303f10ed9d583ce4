package batching

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Field numbers of fsmpb.Entry and fsmpb.Batch. Batches stay encoded from the submitting node to the log entry: the
// leader only concatenates them and never decodes other nodes' commands. wire_test.go checks these numbers against the
// generated code.
const (
	entryFormatLevel = 1
	entryClockMS     = 2
	entryEpoch       = 3
	entryBatches     = 4
	entryEnds        = 5
	entryWallOffset  = 6

	batchOrigin      = 1
	batchIncarnation = 2
	batchNumber      = 3
	batchCommands    = 4
)

// AppendEncodedBatch appends an encoded fsmpb.Batch of encoded commands.
func AppendEncodedBatch(dst []byte, originNodeID string, incarnation, number uint64, commands [][]byte) []byte {
	dst = protowire.AppendTag(dst, batchOrigin, protowire.BytesType)
	dst = protowire.AppendString(dst, originNodeID)
	dst = appendUint(dst, batchIncarnation, incarnation)
	dst = appendUint(dst, batchNumber, number)
	return appendMessages(dst, batchCommands, commands)
}

// AppendEncodedEntry appends an encoded fsmpb.Entry of encoded batches.
func AppendEncodedEntry(dst []byte, formatLevel uint32, clockMS int64, epoch uint64, batches [][]byte) []byte {
	dst = appendUint(dst, entryFormatLevel, uint64(formatLevel))
	dst = appendUint(dst, entryClockMS, uint64(clockMS))
	dst = appendUint(dst, entryEpoch, epoch)
	return appendMessages(dst, entryBatches, batches)
}

// AppendEncodedExpiryEntry appends an encoded fsmpb.Entry that only removes up to maxSessions expired sessions. clockMS
// should be the current replicated clock, so that time does not advance.
func AppendEncodedExpiryEntry(dst []byte, formatLevel uint32, clockMS int64, epoch uint64, maxSessions int) []byte {
	return appendUint(AppendEncodedEntry(dst, formatLevel, clockMS, epoch, nil), entryEnds, uint64(maxSessions))
}

// AppendEncodedWallOffset appends the field wall_offset_ms to an encoded fsmpb.Entry.
func AppendEncodedWallOffset(entry []byte, offsetMS int64) []byte {
	return appendUint(entry, entryWallOffset, protowire.EncodeZigZag(offsetMS))
}

// appendMessages appends encoded messages as a repeated field. It grows dst only once.
func appendMessages(dst []byte, field protowire.Number, messages [][]byte) []byte {
	size := 0
	for _, m := range messages {
		size += protowire.SizeTag(field) + protowire.SizeBytes(len(m))
	}
	dst = slices.Grow(dst, size)
	for _, m := range messages {
		dst = protowire.AppendTag(dst, field, protowire.BytesType)
		dst = protowire.AppendBytes(dst, m)
	}
	return dst
}

func appendUint(dst []byte, field protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(dst, field, protowire.VarintType), value)
}
