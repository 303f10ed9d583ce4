package cli

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// pagedList holds the items of several pages.
type pagedList[T any] struct {
	items []T
	nodes []string // nodes whose node-local sessions are listed; empty = cluster-wide
	more  bool     // the list was truncated at the limit
}

// collectPages fetches pages until it has limit items; 0 = all.
func collectPages[T any](
	limit int,
	page func(session.PageRequest) (items []T, cursor string, m session.ResponseMeta, err error),
) (out pagedList[T], err error) {
	for next := (session.PageRequest{Limit: session.MaxPageSize}); ; {
		items, cursor, meta, err := page(next)
		if err != nil {
			return out, err
		}
		out.items = append(out.items, items...)
		if meta.Node != "" && !slices.Contains(out.nodes, meta.Node) {
			out.nodes = append(out.nodes, meta.Node)
		}
		if limit > 0 && len(out.items) > limit {
			out.items, out.more = out.items[:limit], true
			return out, nil
		}
		if cursor == "" {
			return out, nil
		}
		next.Cursor = cursor
	}
}

// nodeLocalSessionsNotice returns a note that a result covers only the sessions of the given nodes, or "" if it is
// cluster-wide.
func nodeLocalSessionsNotice(what string, nodes ...string) string {
	nodes = slices.DeleteFunc(nodes, func(node string) bool { return node == "" })
	switch len(nodes) {
	case 0:
		return ""
	case 1:
		return what + " of node " + nodes[0] + " only: sessions are node-local"
	}
	return what + " of nodes " + strings.Join(nodes, ", ") + " only: sessions are node-local"
}

// joinLines joins the non-empty strings with newlines.
func joinLines(all ...string) string {
	return strings.Join(slices.DeleteFunc(all, func(line string) bool { return line == "" }), "\n")
}

// metaWithAllNodeNames returns response metadata that lists, separated by commas, all nodes whose sessions the fetched
// pages cover.
func (g pagedList[T]) metaWithAllNodeNames() session.ResponseMeta {
	return session.ResponseMeta{Node: strings.Join(g.nodes, ",")}
}
