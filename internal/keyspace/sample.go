package keyspace

import "math"

// randomSampleSource is a collection for HRANDFIELD, SRANDMEMBER and ZRANDMEMBER.
type randomSampleSource interface {
	collection
	nameReplyAt(i int) Reply
	valueReplyAt(i int) Reply
}

// randomMembers implements "key [count [option]]", where the option asks for values; "" means that there is none.
func randomMembers[V randomSampleSource](option string, tx Tx, args []string) (Reply, error) {
	count, err := parseSampleCount(option, args[1:])
	if err != nil {
		return Reply{}, err
	}
	s, err := loadKey[V](tx, args[0])
	if err != nil {
		return Reply{}, err
	}
	if len(args) == 1 && !s.exists {
		return Reply{}, nil
	}
	indexes, err := sampleIndexes(tx, s.value.Len(), count)
	switch {
	case err != nil:
		return Reply{}, err
	case len(args) == 1:
		return s.value.nameReplyAt(indexes[0]), nil
	case len(args) == 2:
		return arrayOf(indexes, s.value.nameReplyAt), nil
	}
	return pairsReply(indexes, s.value.nameReplyAt, s.value.valueReplyAt), nil
}

func parseSampleCount(option string, args []string) (int64, error) {
	if len(args) == 0 {
		return 1, nil
	}
	count, err := parseNegatableInt(args[0])
	switch {
	case len(args) > 1 && option == "":
		return 0, ErrSyntax
	case err != nil || len(args) == 1:
		return count, err
	case len(args) > 2 || normalizeKeyword(args[1]) != option:
		return 0, ErrSyntax
	case max(count, -count) > math.MaxInt64/2:
		return 0, Error("ERR value is out of range")
	}
	return count, nil
}

// sampleIndexes returns random indexes below n: up to count distinct ones, or exactly -count independent ones.
func sampleIndexes(tx Tx, n int, count int64) ([]int, error) {
	if n == 0 {
		return nil, nil
	}
	size := max(-count, min(count, int64(n)))
	if err := chargeElements(tx, size, mapCost+searchCost(n)+formatCost); err != nil {
		return nil, err
	}
	indexes := make([]int, size)
	shift := map[int]int{} // a sparse Fisher-Yates shuffle: position i holds i+shift[i]
	for i := range indexes {
		switch {
		case count < 0:
			indexes[i] = tx.Random(n)
		case len(indexes) == n:
			indexes[i] = i
		default:
			j := i + tx.Random(n-i)
			indexes[i], shift[j] = j+shift[j], i+shift[i]-j
		}
	}
	return indexes, nil
}
