package table

import (
	"maps"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// Registry calls the methods of all tables that implement them, in the order of their registration. The zero Registry
// is empty.
type Registry struct {
	tables   []Table
	expirers []Expirer
	appliers []Applier
	clearers []Clearer
}

// Register adds t to r and returns it.
func Register[T Table](r *Registry, t T) T {
	r.tables = append(r.tables, t)
	if e, ok := Table(t).(Expirer); ok {
		r.expirers = append(r.expirers, e)
	}
	if a, ok := Table(t).(Applier); ok {
		r.appliers = append(r.appliers, a)
	}
	if c, ok := Table(t).(Clearer); ok {
		r.clearers = append(r.clearers, c)
	}
	return t
}

// Expire calls each Expirer.
func (r *Registry) Expire() {
	for _, e := range r.expirers {
		e.Expire()
	}
}

// Apply passes c to the Applier that handles it.
func (r *Registry) Apply(c *fsmpb.Command, result *fsmpb.Result) (handled bool, err *session.Error) {
	for _, a := range r.appliers {
		if handled, err := a.Apply(c, result); handled {
			return true, err
		}
	}
	return false, nil
}

// Clear calls each Clearer.
func (r *Registry) Clear() {
	for _, c := range r.clearers {
		c.Clear()
	}
}

// Relocations returns those of each Relocator.
func (r *Registry) Relocations() (all []mem.Relocation) {
	for _, t := range r.tables {
		if relocator, ok := t.(Relocator); ok {
			all = append(all, relocator.Relocations()...)
		}
	}
	return all
}

// Freeze freezes all tables, and returns all their sections.
func (r *Registry) Freeze(header *fsmpb.SnapshotHeader) (sections []Section) {
	for _, t := range r.tables {
		sections = append(sections, t.Freeze(header)...)
	}
	return sections
}

// Restore passes header to all tables, and returns all their decoders.
func (r *Registry) Restore(header *fsmpb.SnapshotHeader) (Decoders, *session.Error) {
	all := Decoders{}
	for _, t := range r.tables {
		decoders, err := t.Restore(header)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, decoders)
	}
	return all, nil
}
