package authn

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/secondfactor"
	"github.com/hydrastore/hydrastore/session"
)

func TestQRCode_WaitsForSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sf := NewSecondFactors(Config{Core: core.New(core.Config{Logger: slog.New(slog.DiscardHandler)}, nil, nil)})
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
		if err := sf.addTOTPSecret(done, &prompt, token, "example.com"); session.CodeOf(err) != session.CodeOverloaded {
			t.Errorf("without time to wait: got %v, want %q", err, session.CodeOverloaded)
		}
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
