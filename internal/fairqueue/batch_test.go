package fairqueue_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// batchQueue holds the names of groups. A large item fills a batch.
type batchQueue struct {
	fairqueue.Queue[string, string]
}

func newQueueOfLargeItems(groups int) *batchQueue {
	q := &batchQueue{}
	for i := range groups {
		name := fmt.Sprint("large", i)
		q.Push([]string{name}, 10*time.Millisecond, name)
	}
	return q
}

func (q *batchQueue) pushSmall(name string) { q.Push([]string{name}, 20*time.Microsecond, name) }

func (q *batchQueue) takeBatch() (names []string) {
	for next := range q.NextBatch(func(name string) bool { return name != "held" }) {
		isLarge := strings.HasPrefix(next.Value, "large")
		if isLarge && len(names) > 0 {
			break
		}
		q.Serve(next)
		names = append(names, next.Value)
	}
	return names
}

func (q *batchQueue) wantBatch(t *testing.T, want ...string) {
	t.Helper()
	if got := q.takeBatch(); !slices.Equal(got, want) {
		t.Fatalf("got the batch %q, want %q", got, want)
	}
}

func TestNextBatch_SmallItemsWaitForOneLargeItem(t *testing.T) {
	t.Parallel()
	q := newQueueOfLargeItems(16)
	q.wantBatch(t, "large0")
	q.pushSmall("login")
	q.pushSmall("held")
	q.pushSmall("logout")
	q.wantBatch(t, "login", "logout")
}

func TestNextBatch_SmallItemsPassOnceForEachLargeItem(t *testing.T) {
	t.Parallel()
	q := newQueueOfLargeItems(16)
	q.wantBatch(t, "large0")
	q.pushSmall("first")
	q.wantBatch(t, "first")
	q.pushSmall("second")
	q.wantBatch(t, "large1")
	q.wantBatch(t, "second")
	q.wantBatch(t, "large2")
}
