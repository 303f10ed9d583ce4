package auth_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	ber "github.com/go-asn1-ber/asn1-ber"

	"github.com/hydrastore/hydrastore/internal/auth"
)

// randomElement returns an element and the number of elements in it, including itself. Its strings look like elements.
func randomElement(random *rand.Rand, depth int) (_ *ber.Packet, elements int64) {
	if depth == 0 || random.IntN(3) == 0 {
		text := strings.Repeat("\x30\x00", random.IntN(2)*random.IntN(200))
		tag := ber.Tag(random.IntN(1 << random.IntN(16)))
		return ber.NewString(ber.ClassContext, ber.TypePrimitive, tag, text, ""), 1
	}
	sequence := ber.NewSequence("")
	for range random.IntN(6) {
		child, inChild := randomElement(random, depth-1)
		sequence.AppendChild(child)
		elements += inChild
	}
	return sequence, 1 + elements
}

func TestElementScanner_CountsElementsAcrossReads(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random, scan := rand.New(rand.NewPCG(seed, 0)), auth.NewElementScanner()
	for range 200 {
		message, want := randomElement(random, 5)
		var got int64
		for part := range slices.Chunk(message.Bytes(), 1+random.IntN(1+random.IntN(300))) {
			got += scan(part)
		}
		if got != want {
			t.Fatalf("got %d elements, want %d", got, want)
		}
	}
}
