package authn

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/secondfactor"
)

func TestQRCode_WaitsForSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sf := NewSecondFactors(Config{})
		done, cancel := context.WithCancel(t.Context())
		cancel()
		var release func()
		for i := range max(1, runtime.GOMAXPROCS(0)/2) {
			var err error
			if release, err = sf.qrCodeSlots.Acquire(done, fmt.Sprint("user", i)); err != nil {
				t.Fatal(err)
			}
		}
		var prompt contract.SecondFactorPrompt
		token := &factorToken{User: "ann", TOTPSecret: make([]byte, secondfactor.TOTPSecretBytes)}
		result := make(chan error, 1)
		go func() { result <- sf.addTOTPSecret(t.Context(), &prompt, token, "example.com") }()
		synctest.Wait()
		if len(result) > 0 {
			t.Fatal("the QR code was drawn although all slots are taken")
		}
		release()
		if err := <-result; err != nil || len(prompt.TOTPImage) == 0 {
			t.Errorf("got an image of %d bytes and %v", len(prompt.TOTPImage), err)
		}
	})
}
