package keyspace

// slot is a key whose value has the type V. The value of a missing key is the zero V, which is empty.
type slot[V Value] struct {
	tx       Tx
	key      string
	value    V
	expireAt int64
	exists   bool
}

// load reads a key. It returns ErrWrongType if the key holds another type.
func load[V Value](tx Tx, key string) (slot[V], error) {
	e := tx.Get(key)
	v, ok := e.Value.(V)
	if !ok && e.Value != nil {
		return slot[V]{}, ErrWrongType
	}
	return slot[V]{tx: tx, key: key, value: v, expireAt: e.ExpireAt, exists: ok}, nil
}

// loadFirst reads the first of the keys that exists.
func loadFirst[V Value](tx Tx, keys []string) (slot[V], error) {
	for _, key := range keys {
		if s, err := load[V](tx, key); err != nil || s.exists {
			return s, err
		}
	}
	return slot[V]{}, nil
}

// save replaces the value, keeps the expiry and emits the event. An empty collection deletes the key.
func (s slot[V]) save(v Value, event string) {
	if c, ok := v.(collection); ok && c.Len() == 0 {
		s.tx.Notify(v.Type().class(), event, s.key)
		deleteKey(s.tx, s.key)
		return
	}
	s.tx.Put(s.key, Entry{Value: v, ExpireAt: s.expireAt})
	s.tx.Notify(v.Type().class(), event, s.key)
}

func (t Type) class() Class {
	return [...]Class{ClassGeneric, ClassString, ClassHash, ClassList, ClassSet, ClassSortedSet}[t]
}

// collection is a Value of any type but string.
type collection interface {
	Value
	Len() int
}

// storeResult overwrites a key of any type with the result of a command such as SUNIONSTORE, and returns its length.
func storeResult(tx Tx, key string, c collection, event string) Reply {
	if c.Len() == 0 {
		deleteKey(tx, key)
	} else {
		slot[Value]{tx: tx, key: key}.save(c, event)
	}
	return Int(c.Len())
}

// length implements HLEN, LLEN, SCARD and ZCARD.
func length[V collection](s slot[V], _ []string) (Reply, error) { return Int(s.value.Len()), nil }

type removable[V any] interface {
	collection
	remove(name string) V
}

// removeMembers implements HDEL, SREM and ZREM.
func removeMembers[V removable[V]](event string) func(slot[V], []string) (Reply, error) {
	return func(s slot[V], names []string) (Reply, error) {
		v := s.value
		for _, name := range names {
			v = v.remove(name)
		}
		if v.Len() < s.value.Len() {
			s.save(v, event)
		}
		return Int(s.value.Len() - v.Len()), nil
	}
}
