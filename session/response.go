package session

import "time"

// LogPosition identifies a position in the log as "<history>:<index>", where history is a counter that each restore of
// a backup increments. "" means none.
type LogPosition string

// ResponseMeta is part of every response.
type ResponseMeta struct {
	Index LogPosition   // log position of the write; for a read, a position that its data includes
	Age   time.Duration // for a local read, the time since this node's data was last known to be current; otherwise -1
	// Node is set if the response, including lists and counts, covers only that node's sessions; "" = the whole cluster.
	Node string
}

// PageRequest requests one page of a list. Cursor "" = from the start; Limit 0 = DefaultPageSize.
type PageRequest struct {
	Limit  int
	Cursor string
	Newest bool // sessions only: newest first instead of oldest; must be the same for all pages
}
