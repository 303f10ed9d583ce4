package fairqueue

const (
	// bytesPerTurn of JSON take up to 0.2 ms to parse and encode, about as long as a short request.
	bytesPerTurn = 2 << 10
	// maxTurns bounds the wait of a large request on a busy node.
	maxTurns = 16
)

// TakeTurnsFor calls takeTurn as often as must precede the processing of that many bytes, at least once. It returns the
// first error. Only the last turn is followed by a computation, so a flood of large requests slows the run queue no
// more than one of short requests.
func TakeTurnsFor(bytes int, takeTurn func() error) error {
	for range min(1+bytes/bytesPerTurn, maxTurns) {
		if err := takeTurn(); err != nil {
			return err
		}
	}
	return nil
}
