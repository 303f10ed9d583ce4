package importer

import (
	"context"
	"fmt"
	"slices"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// streamValue is the content of a stream.
type streamValue struct {
	header  keyspace.StreamHeader
	entries []streamEntry
}

type streamEntry struct {
	id     keyspace.StreamID
	fields []string // and their values
}

// pipelineReadStream reads the entries and the header at one moment. go-redis's own parser would lose the order of the
// fields.
func pipelineReadStream(ctx context.Context, p goredis.Pipeliner, name string) goredis.Cmder {
	return p.Do(ctx, "xinfo", "stream", name, "full", "count", 0)
}

// parseStream converts the reply of pipelineReadStream, in RESP2 or RESP3. Redis 6 reports only the header's last ID.
// ok is false if the stream has consumer groups, which a copy would lose, or if the reply is malformed.
func parseStream(reply any) (s *streamValue, ok bool) {
	info, isMap := reply.(map[any]any)
	if !isMap {
		info = map[any]any{}
		for pair := range slices.Chunk(elementsOfArray(reply), 2) {
			info[fmt.Sprint(pair[0])] = pair[len(pair)-1]
		}
	}
	ok = len(elementsOfArray(info["groups"])) == 0
	parseID := func(reply any) keyspace.StreamID {
		id, err := keyspace.ParseStreamID(fmt.Sprint(reply))
		ok = ok && err == nil
		return id
	}
	s = &streamValue{header: keyspace.StreamHeader{LastID: parseID(info["last-generated-id"])}}
	if id, reported := info["max-deleted-entry-id"]; reported {
		s.header.MaxDeletedID = parseID(id)
	}
	for _, entry := range elementsOfArray(info["entries"]) {
		parts := elementsOfArray(entry)
		if len(parts) != 2 {
			return nil, false
		}
		e := streamEntry{id: parseID(parts[0])}
		for _, field := range elementsOfArray(parts[1]) {
			e.fields = append(e.fields, fmt.Sprint(field))
		}
		s.entries = append(s.entries, e)
	}
	added, _ := info["entries-added"].(int64)
	s.header.EntriesAdded = uint64(max(added, int64(len(s.entries))))
	return s, ok
}

func elementsOfArray(reply any) []any {
	elements, _ := reply.([]any)
	return elements
}

// elements returns the stream as in keyspace.Value.
func (s *streamValue) elements() []string {
	elements := []string{s.header.Element()}
	for _, e := range s.entries {
		elements = append(elements, keyspace.StreamEntryElement(e.id, e.fields))
	}
	return elements
}

// createCommands returns the commands that store the stream under the key name, which must not exist yet.
func (s *streamValue) createCommands(name string) (commands [][]any) {
	for _, e := range s.entries {
		command := []any{"xadd", name, e.id.String()}
		for _, field := range e.fields {
			command = append(command, field)
		}
		commands = append(commands, command)
	}
	if len(s.entries) == 0 {
		commands = append(commands, []any{"xadd", name, "maxlen", 0, "0-1", "", ""})
	}
	h := s.header
	return append(commands, []any{
		"xsetid", name, h.LastID.String(), "entriesadded", h.EntriesAdded, "maxdeletedid", h.MaxDeletedID.String(),
	})
}
