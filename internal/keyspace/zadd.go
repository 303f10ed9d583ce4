package keyspace

import (
	"math"
	"slices"
)

type zaddOptions struct {
	conditionalUpdateFlags
	ch, incr bool
}

// parse adds the leading options to o and returns the members that follow them.
func (o *zaddOptions) parse(m Meter, args []string) ([]scoredMember, error) {
	for ; len(args) > 0; args = args[1:] {
		if option := normalizeKeyword(args[0]); option == "ch" {
			o.ch = true
		} else if option == "incr" {
			o.incr = true
		} else if !o.parseOption(option) {
			break
		}
	}
	switch {
	case len(args) == 0 || len(args)%2 != 0:
		return nil, ErrSyntax
	case o.nx && o.xx:
		return nil, Error("ERR XX and NX options at the same time are not compatible")
	case o.nx && o.gt, o.nx && o.lt, o.gt && o.lt:
		return nil, Error("ERR GT, LT, and/or NX options at the same time are not compatible")
	case o.incr && len(args) > 2:
		return nil, Error("ERR INCR option supports a single increment-element pair")
	}
	members := make([]scoredMember, 0, len(args)/2)
	for pair := range slices.Chunk(args, 2) {
		if err := m.Charge(floatCost(pair[0])); err != nil {
			return nil, err
		}
		score, err := parseFloat(pair[0])
		if err != nil {
			return nil, err
		}
		members = append(members, scoredMember{ownElement(pair[1]), score})
	}
	return members, nil
}

// allowsScore reports whether ZADD's NX, XX, GT and LT options allow the score next. It allows NaN, so that the caller
// can report that error.
func (c conditionalUpdateFlags) allowsScore(current float64, exists bool, next float64) bool {
	if !exists {
		return !c.xx
	}
	switch {
	case c.nx, c.gt && next <= current, c.lt && next >= current:
		return false
	default:
		return true
	}
}

func zadd(opts zaddOptions, tx Tx, args []string) (Reply, error) {
	members, err := opts.parse(tx, args[1:])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[sortedSet](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	if opts.incr {
		return incrementScore(s, members[0], opts.conditionalUpdateFlags)
	}
	update := scoreUpdate{z: s.value}
	changed := 0
	for _, m := range members {
		old, found, err := update.score(tx, &m)
		if err != nil {
			return Reply{}, err
		}
		if opts.allowsScore(old, found, m.score) && (!found || old != m.score) {
			update.put(m, old, found)
			changed++
		}
	}
	z, err := update.store(s, "zadd")
	if err != nil {
		return Reply{}, err
	}
	if opts.ch {
		return Int(changed), nil
	}
	return Int(z.Len() - s.value.Len()), nil
}

// scoreUpdate collects the changes of one ZADD, which may name a member repeatedly.
type scoreUpdate struct {
	z            sortedSet
	members, old []scoredMember // see sortedSet.putAll
	indexes      map[string]int // in members
}

// score returns the score that a member has so far. It gives m the stored name, so that both indexes share one string.
func (u *scoreUpdate) score(meter Meter, m *scoredMember) (score float64, found bool, err error) {
	if err := meter.Charge(mapCost + u.z.scores.findCost(m.name)); err != nil {
		return 0, false, err
	}
	if i, found := u.indexes[m.name]; found {
		return u.members[i].score, true, nil
	}
	i, found := u.z.scores.find(m.name)
	if !found {
		return 0, false, nil
	}
	stored := u.z.scores.entries.at(i)
	m.name = stored.name
	return stored.value, true, nil
}

// put takes the results of score.
func (u *scoreUpdate) put(m scoredMember, old float64, found bool) {
	m = newScoredMember(m.name, m.score)
	if i, repeated := u.indexes[m.name]; repeated {
		u.members[i].score = m.score
		return
	}
	if u.indexes == nil {
		u.indexes = map[string]int{}
	}
	u.indexes[m.name] = len(u.members)
	u.members = append(u.members, m)
	if found {
		u.old = append(u.old, scoredMember{m.name, old})
	}
}

// store writes the changes, if there are any, and returns the resulting sorted set.
func (u *scoreUpdate) store(s keyWithValue[sortedSet], event string) (sortedSet, error) {
	if len(u.members) == 0 {
		return u.z, nil
	}
	z, err := u.z.putAll(s.tx, u.members, u.old)
	if err == nil {
		s.storeValue(z, event)
	}
	return z, err
}

func incrementScore(s keyWithValue[sortedSet], m scoredMember, c conditionalUpdateFlags) (Reply, error) {
	update := scoreUpdate{z: s.value}
	old, found, err := update.score(s.tx, &m)
	if err != nil {
		return Reply{}, err
	}
	if found {
		m.score += old
	}
	switch {
	case !c.allowsScore(old, found, m.score):
		return Reply{}, nil
	case math.IsNaN(m.score):
		return Reply{}, Error("ERR resulting score is not a number (NaN)")
	case !found || old != m.score:
		update.put(m, old, found)
	}
	_, err = update.store(s, "zincr")
	return m.scoreReply(), err
}
