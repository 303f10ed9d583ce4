package payload_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/profile/payload"
)

func BenchmarkUser(b *testing.B) {
	for _, stored := range samples(b) {
		b.Run(stored.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				payload.User(stored.value, "")
			}
		})
	}
}
