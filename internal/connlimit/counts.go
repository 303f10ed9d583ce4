package connlimit

// counts is a sum, and its parts by key. The zero value is empty.
type counts[K comparable] struct {
	total int
	byKey map[K]int // no zero values
}

func (c *counts[K]) add(key K, n int) {
	if c.byKey == nil {
		c.byKey = map[K]int{}
	}
	c.total += n
	c.byKey[key] += n
	if c.byKey[key] == 0 {
		delete(c.byKey, key)
	}
}

// largest returns a key with the highest count, or the zero key if there is none.
func (c *counts[K]) largest() (largest K) {
	most := 0
	for key, n := range c.byKey {
		if n > most {
			largest, most = key, n
		}
	}
	return largest
}
