package keyspace

// keyWithValue is a key whose value has the type V. The value of a missing key is the zero V, which is empty.
type keyWithValue[V Value] struct {
	tx       Tx
	key      string
	value    V
	expireAt int64
	exists   bool
}

// loadKey reads a key. It returns ErrWrongType if the key holds another type.
func loadKey[V Value](tx Tx, key string) (keyWithValue[V], error) {
	e := tx.Get(key)
	v, ok := e.Value.(V)
	if !ok && e.Value != nil {
		return keyWithValue[V]{}, ErrWrongType
	}
	return keyWithValue[V]{tx: tx, key: key, value: v, expireAt: e.ExpireAt, exists: ok}, nil
}

// loadFirstExisting reads the first of the keys that exists.
func loadFirstExisting[V Value](tx Tx, keys []string) (keyWithValue[V], error) {
	for _, key := range keys {
		if s, err := loadKey[V](tx, key); err != nil || s.exists {
			return s, err
		}
	}
	return keyWithValue[V]{}, nil
}

// storeValue replaces the value, keeps the expiry and emits the event. An empty collection deletes the key.
func (s keyWithValue[V]) storeValue(v Value, event string) {
	if c, ok := v.(collection); ok && c.Len() == 0 {
		s.tx.Notify(v.Type().notifyClass(), event, s.key)
		deleteKey(s.tx, s.key)
		return
	}
	s.tx.Put(s.key, Entry{Value: v, ExpireAt: s.expireAt})
	s.tx.Notify(v.Type().notifyClass(), event, s.key)
}

// collection is a Value of any type but string and stream. It is deleted with its last element.
type collection interface {
	Value
	Len() int
}

// storeCollectionAtKey overwrites a key of any type with the result of a command such as SUNIONSTORE, and returns its
// length.
func storeCollectionAtKey(tx Tx, key string, c collection, event string) Reply {
	if c.Len() == 0 {
		deleteKey(tx, key)
	} else {
		keyWithValue[Value]{tx: tx, key: key}.storeValue(c, event)
	}
	return Int(c.Len())
}

// collectionLength implements HLEN, LLEN, SCARD and ZCARD.
func collectionLength[V collection](s keyWithValue[V], _ []string) (Reply, error) {
	return Int(s.value.Len()), nil
}

type removableCollection[V any] interface {
	collection
	removeAll(m Meter, names []string) (V, error)
}

// removeMembers implements HDEL, SREM and ZREM.
func removeMembers[V removableCollection[V]](event string) func(keyWithValue[V], []string) (Reply, error) {
	return func(s keyWithValue[V], names []string) (Reply, error) {
		v, err := s.value.removeAll(s.tx, names)
		if err != nil {
			return Reply{}, err
		}
		if v.Len() < s.value.Len() {
			s.storeValue(v, event)
		}
		return Int(s.value.Len() - v.Len()), nil
	}
}
