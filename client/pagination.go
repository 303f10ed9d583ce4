package client

import (
	"iter"
	"strconv"

	"github.com/hydrastore/hydrastore/session"
)

func setPageParams(r *request, p session.PageRequest) {
	if p.Limit != 0 {
		r.setQuery("limit", strconv.Itoa(p.Limit))
	}
	r.setQuery("cursor", p.Cursor)
}

// paginate iterates over a paginated list.
func paginate[T any](next func(session.PageRequest) (items []T, cursor string, err error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		page := session.PageRequest{Limit: session.MaxPageSize}
		for {
			items, cursor, err := next(page)
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			page.Cursor = cursor
			if cursor == "" {
				return
			}
		}
	}
}
