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
