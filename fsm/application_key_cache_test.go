package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// newShopWithCachedKey returns a shop with two keys, keyOf(0) and keyOf(1). The second one is cached.
func newShopWithCachedKey(t *testing.T) *shop {
	t.Helper()
	a := newShop(t, fsm.Options{})
	a.must(putApplication(shopWithKey(1)))
	if a.m.AppSettingsByKey(keyOf(1)) == nil || !a.m.IsAppKeyCached(keyOf(1)) {
		t.Fatal("the key is not cached after its first use")
	}
	return a
}

// shopWithKey returns the command that gives the shop the further key keyOf(key).
func shopWithKey(key int) *fsmpb.PutApplication {
	put := application("shop", key)
	put.Create, put.Salt = false, nil
	return put
}

// publishAfter applies the commands and a PUBLISH in one entry. It calls observe for the message, with the write lock
// held.
func (a *shop) publishAfter(observe func(), commands ...*fsmpb.Command) {
	a.t.Helper()
	messages := 0
	stop := a.m.AddKeyspaceListener("shop", fsm.KeyspaceListener{Receive: func(contract.KeyspaceEvent) {
		messages++
		observe()
	}})
	defer stop()
	a.apply(append(commands, ofShop(operation("publish", "channel", "message"), 0))...)
	if messages != 1 {
		a.t.Fatalf("got %d messages, want 1", messages)
	}
}

// The lookup would deadlock if it took the lock.
func TestAppSettingsByKey_DoesNotWaitForApply(t *testing.T) {
	t.Parallel()
	a := newShopWithCachedKey(t)
	a.publishAfter(func() {
		if a.m.AppSettingsByKey(keyOf(1)) == nil {
			t.Error("the key is unknown during a command")
		}
	}, create(trustedLogin(2, "ada")))
}

// A subscriber looks up its key after it has received a message.
func TestAppSettingsByKey_ForgetsRevokedKeyBeforeNextCommand(t *testing.T) {
	t.Parallel()
	a := newShopWithCachedKey(t)
	a.publishAfter(func() {
		if a.m.IsAppKeyCached(keyOf(1)) {
			t.Error("the revoked key is still cached")
		}
	}, revokeKey(1))
	if a.m.AppSettingsByKey(keyOf(1)) != nil {
		t.Error("the revoked key is valid")
	}
}

func TestAppSettingsByKey_FollowsSettingsAndAccount(t *testing.T) {
	t.Parallel()
	a, change := newShopWithCachedKey(t), shopWithKey(2)
	change.Settings.ScriptsDisabled = true
	a.must(putApplication(change))
	if !a.m.AppSettingsByKey(keyOf(1)).ScriptsDisabled {
		t.Error("got the earlier settings")
	}
	a.must(putUser(&fsmpb.PutUser{Name: "shop", Mode: fsmpb.PutUser_MODE_UPDATE, Disabled: new(true), Caller: system()}))
	if a.m.AppSettingsByKey(keyOf(1)) != nil {
		t.Error("the key of a disabled account is valid")
	}
}

func TestAppSettingsByKey_EndsWithGracePeriod(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.must(putPolicy(timers("rotating", 0, 0, 0)))
	put := shopWithKey(1)
	put.Key.Policy = "rotating"
	a.must(putApplication(put))
	a.must(rotate(rotationRequest(1, 2)))
	if a.m.AppSettingsByKey(keyOf(1)) == nil {
		t.Fatal("the rotated key has no grace period")
	}
	a.clock += rotateGrace
	a.apply()
	if a.m.AppSettingsByKey(keyOf(1)) != nil {
		t.Error("the key is valid after its grace period")
	}
}

func TestAppSettingsByKey_ForgetsKeyThatSnapshotLacks(t *testing.T) {
	t.Parallel()
	a, snapshot := newShopWithCachedKey(t), snapshotOf(t, newShop(t, fsm.Options{}).m)
	if err := a.m.Restore(bytes.NewReader(snapshot)); err != nil {
		t.Fatal(err)
	}
	if a.m.AppSettingsByKey(keyOf(1)) != nil {
		t.Error("the key is valid")
	}
}

func TestAppSettingsByKey_FullCacheTakesOtherKeysAfterItsLifetime(t *testing.T) {
	t.Parallel()
	const last = fsm.MaxCachedAppKeys
	l := newLog(t, fsm.Options{})
	for key := range last + 1 {
		name := fmt.Sprint("app", key)
		l.must(putApplication(application(name, key)))
		if got := l.m.AppSettingsByKey(keyOf(key)); got == nil || got.Name != name {
			t.Fatalf("key %d: got %+v, want the settings of %s", key, got, name)
		}
	}
	if l.m.IsAppKeyCached(keyOf(last)) {
		t.Error("the cache exceeds its limit")
	}
	l.clock += fsm.AppKeyCacheLifetime.Milliseconds()
	l.apply()
	if l.m.AppSettingsByKey(keyOf(last)) == nil || !l.m.IsAppKeyCached(keyOf(last)) {
		t.Error("the unused keys have kept their places")
	}
}
