package fairqueue

import (
	"slices"
	"sort"
	"time"
)

// flow is a queue of items, or a group of flows. It exists only while it holds items.
//
// A group orders its members by self-clocked fair queueing (Golestani, INFOCOM 1994): a member's finish tag is the
// group's virtual time plus the cost of the member's next item, and serving a member advances the virtual time to its
// tag. With equal costs, this is round-robin.
type flow[K comparable, T any] struct {
	key    K
	parent *flow[K, T]   // nil for the root
	finish time.Duration // in the parent's virtual time
	cost   time.Duration // of the items, including those of all members

	items []*Item[K, T] // in arrival order; empty in a group

	members     []*flow[K, T] // by finish tag
	byKey       map[K]*flow[K, T]
	virtualTime time.Duration

	rate serviceRate // only of the root's members; see Queue.admitsAtGroupRate
}

// add appends an item to the flow at path below f.
func (f *flow[K, T]) add(path []K, item *Item[K, T]) {
	f.cost += item.cost
	if len(path) == 0 {
		item.flow = f
		f.items = append(f.items, item)
		return
	}
	if member := f.byKey[path[0]]; member != nil {
		member.add(path[1:], item)
		return
	}
	if f.byKey == nil {
		f.byKey = map[K]*flow[K, T]{}
	}
	member := &flow[K, T]{key: path[0], parent: f}
	member.add(path[1:], item)
	f.byKey[member.key] = member
	f.schedule(member)
}

// schedule gives a member the finish tag of its next item, behind the members with the same tag.
func (f *flow[K, T]) schedule(member *flow[K, T]) {
	member.finish = f.virtualTime + member.head().cost
	i := sort.Search(len(f.members), func(i int) bool { return f.members[i].finish > member.finish })
	f.members = slices.Insert(f.members, i, member)
}

// head returns the item to serve next. The flow must not be empty.
func (f *flow[K, T]) head() *Item[K, T] {
	if len(f.members) > 0 {
		return f.members[0].head()
	}
	return f.items[0]
}

// firstEligibleHead returns the first item that leads its flow and is eligible, or nil.
func (f *flow[K, T]) firstEligibleHead(eligible func(T) bool) *Item[K, T] {
	if len(f.items) > 0 && eligible(f.items[0].Value) {
		return f.items[0]
	}
	for _, member := range f.members {
		if item := member.firstEligibleHead(eligible); item != nil {
			return item
		}
	}
	return nil
}

// visit calls yield for each request, and returns false as soon as yield does.
func (f *flow[K, T]) visit(yield func(T) bool) bool {
	for _, item := range f.items {
		if !yield(item.Value) {
			return false
		}
	}
	for _, member := range f.members {
		if !member.visit(yield) {
			return false
		}
	}
	return true
}

// remove takes an item out of this flow, and drops the flows that become empty.
func (f *flow[K, T]) remove(item *Item[K, T]) {
	f.items = without(f.items, item)
	item.flow = nil
	for ; f != nil; f = f.parent {
		f.cost -= item.cost
		if f.cost == 0 && f.parent != nil {
			f.parent.members = without(f.parent.members, f)
			delete(f.parent.byKey, f.key)
		}
	}
}

// endTurn advances the virtual times above a flow that was served, and moves it and its groups to their next turns.
func (f *flow[K, T]) endTurn() {
	for ; f.parent != nil; f = f.parent {
		group := f.parent
		group.virtualTime = max(group.virtualTime, f.finish)
		if f.cost > 0 {
			group.members = without(group.members, f)
			group.schedule(f)
		}
	}
}

// group returns the root's member that f belongs to. f must not be the root.
func (f *flow[K, T]) group() *flow[K, T] {
	for f.parent.parent != nil {
		f = f.parent
	}
	return f
}

// costAhead estimates the cost that f serves until a new item at path is done, that item included. While the item's
// flow works off its backlog, every other flow is served as much, or all that it has.
func (f *flow[K, T]) costAhead(path []K, cost time.Duration) time.Duration {
	all := f.cost + cost
	if len(path) == 0 {
		return all
	}
	own, competitors := cost, len(f.members)+1
	if member := f.byKey[path[0]]; member != nil {
		own, competitors = member.costAhead(path[1:], cost), len(f.members)
	}
	return min(all, own*time.Duration(competitors))
}

// largestMembers returns the members with the highest cost. That of arrival, which may be nil, is raised by cost.
func (f *flow[K, T]) largestMembers(arrival *flow[K, T], cost time.Duration) []*flow[K, T] {
	var largest []*flow[K, T]
	var highest time.Duration
	for _, member := range f.members {
		total := member.cost
		if member == arrival {
			total += cost
		}
		if total > highest {
			highest, largest = total, largest[:0]
		}
		if total == highest {
			largest = append(largest, member)
		}
	}
	return largest
}

// without removes an element that s contains. Removing the first one takes constant time.
func without[E any](s []*E, element *E) []*E {
	if s[0] == element {
		s[0] = nil
		return s[1:]
	}
	i := slices.Index(s, element)
	return slices.Delete(s, i, i+1)
}
