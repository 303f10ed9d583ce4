package client

import (
	"iter"
	"strconv"

	"github.com/hydrastore/hydrastore/session"
)

func setPage(r *request, p session.Page) {
	if p.Limit != 0 {
		r.query("limit", strconv.Itoa(p.Limit))
	}
	r.query("cursor", p.Cursor)
}

// pages iterates over a paginated list.
func pages[T any](next func(session.Page) (items []T, cursor string, err error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		page := session.Page{Limit: session.MaxPageSize}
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
			if page.Cursor = cursor; cursor == "" {
				return
			}
		}
	}
}
