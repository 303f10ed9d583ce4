package contract

import "github.com/hydrastore/hydrastore/session"

// PageSize returns the maximum number of items on the page, or CodeInvalid if Limit is out of range.
func PageSize(p session.PageRequest) (int, error) {
	switch {
	case p.Limit == 0:
		return session.DefaultPageSize, nil
	case p.Limit < 0 || p.Limit > session.MaxPageSize:
		return 0, session.Invalid("limit", "must be between 1 and %d", session.MaxPageSize)
	}
	return p.Limit, nil
}

// ErrInvalidCursor rejects a malformed cursor.
func ErrInvalidCursor() *session.Error {
	return session.Invalid("cursor", "must be the next_cursor of an earlier page")
}
