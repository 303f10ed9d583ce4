package keyspace

import (
	"encoding/binary"
	"errors"
	"math"
)

const scoreElementBytes = 8

var errInvalidScore = errors.New("invalid score")

// ScoreElement returns a score as in [Value.Elements]: IEEE 754 binary64, most significant byte first. The time to
// parse a decimal form would depend on the score, and thus on the client, at every restart.
func ScoreElement(score float64) string {
	var element [scoreElementBytes]byte
	binary.BigEndian.PutUint64(element[:], math.Float64bits(score))
	return string(element[:])
}

// ParseScoreElement is the inverse of ScoreElement. It rejects another length, and NaN.
func ParseScoreElement(element string) (float64, error) {
	if len(element) != scoreElementBytes {
		return 0, errInvalidScore
	}
	score := math.Float64frombits(binary.BigEndian.Uint64([]byte(element)))
	if math.IsNaN(score) {
		return 0, errInvalidScore
	}
	return score, nil
}
