package apiv1_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// fill sets every field below v to a non-zero value that differs from all others, where the type allows that.
func fill(v reflect.Value, n *int) {
	*n++
	switch p := v.Addr().Interface().(type) {
	case *apiv1.Timestamp:
		*p = apiv1.Timestamp(time.UnixMilli(int64(*n)).UTC())
	case *apiv1.Seconds:
		*p = apiv1.SecondsFromFloat(float64(*n) + 0.25)
	case *session.ID:
		*p = session.ID{byte(*n)}
	case *netip.Addr:
		*p = netip.AddrFrom4([4]byte{10, 0, 0, byte(*n)})
	case *session.Attributes:
		*p = session.Attributes{"a": json.RawMessage(strconv.Itoa(*n))}
	case *map[string]int:
		*p = map[string]int{"a": *n}
	case *bool:
		*p = true
	default:
		fillByKind(v, n)
	}
}

func fillByKind(v reflect.Value, n *int) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(fmt.Sprintf("%032x", *n)) // also a valid key
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), n)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), n)
	case reflect.Struct:
		for _, field := range v.Fields() {
			fill(field, n)
		}
	default:
		v.Set(reflect.ValueOf(*n).Convert(v.Type()))
	}
}

// roundTrip passes a filled model through JSON and both mappings. adjust removes combinations that cannot occur.
func roundTrip[M, D any](t *testing.T, to func(M) D, from func(D) M, adjust ...func(*M)) {
	t.Helper()
	var want, decoded M
	fill(reflect.ValueOf(&want).Elem(), new(int))
	for _, f := range adjust {
		f(&want)
	}
	text, err := json.Marshal(want)
	if err == nil {
		err = json.Unmarshal(text, &decoded)
	}
	if got := from(to(decoded)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%T: %v\ngot  %+v\nwant %+v", want, err, got, want)
	}
}

func withoutMeta[M, D any](to func(M, session.ResponseMeta) D) func(M) D {
	return func(m M) D { return to(m, session.ResponseMeta{}) }
}

// TestMappings_KeepEveryField fails when a mapping lacks a field of openapi.yaml.
func TestMappings_KeepEveryField(t *testing.T) {
	t.Parallel()
	roundTrip(t, withoutMeta(apiv1.CheckedSession.ToDomain), apiv1.FromCheckResult,
		func(m *apiv1.CheckedSession) { m.IdleTimeoutS = apiv1.SecondsFromFloat(-1) })
	roundTrip(t, withoutMeta(apiv1.IssuedSession.ToDomain), apiv1.FromIssuedSession,
		func(m *apiv1.IssuedSession) { m.Permanent = false })
	roundTrip(t, withoutMeta(apiv1.SessionPage.ToDomain), apiv1.FromSessionList,
		func(m *apiv1.SessionPage) { m.Items[0].Permanent = false })
	roundTrip(t, withoutMeta(apiv1.UserPage.ToDomain), apiv1.FromUserList,
		func(m *apiv1.UserPage) { m.Items[0].SessionsNode = "" })
	roundTrip(t, withoutMeta(apiv1.PolicyPreview.ToDomain), apiv1.FromPolicyPreview,
		func(m *apiv1.PolicyPreview) { m.Policy.EffectiveTouchWindowS = m.Policy.TouchWindowS })
	roundTrip(t, withoutMeta(apiv1.Revoked.ToDomain), apiv1.FromRevokeResult)
	roundTrip(t, withoutMeta(apiv1.User.ToDomain), apiv1.FromUserResult)
	roundTrip(t, withoutMeta(apiv1.IssuedApplication.ToDomain), apiv1.FromIssuedApplication)
	roundTrip(t, withoutMeta(apiv1.Resealed.ToDomain), apiv1.FromResealResult)
	roundTrip(t, withoutMeta(apiv1.Migration.ToDomain), apiv1.FromMigrationStatus)
	roundTrip(t, withoutMeta(apiv1.Restored.ToDomain), apiv1.FromRestoreResult)
	roundTrip(t, withoutMeta(apiv1.Activity.ToDomain), apiv1.FromActivity)
	roundTrip(t, apiv1.LoginRequest.ToDomain, apiv1.FromLogin)
	roundTrip(t, apiv1.Credentials.ToDomain, apiv1.FromReauthCredentials)
	roundTrip(t, apiv1.Delegation.ToDomain, apiv1.FromDelegationRequest)
	roundTrip(t, apiv1.IdentityLogout.ToDomain, apiv1.IdentityLogoutFor)
	roundTrip(t, apiv1.NewUser.ToDomain, apiv1.FromNewUser)
	roundTrip(t, withoutMeta(apiv1.SetupLink.ToDomain), apiv1.FromSetupLink)
	roundTrip(t, apiv1.SetupSteps.ToDomain, apiv1.FromSetupSteps)
	roundTrip(t, apiv1.UserChange.ToDomain, apiv1.FromUserChange)
	roundTrip(t, apiv1.PolicySettings.ToDomain, apiv1.FromPolicyChange)
	roundTrip(t, apiv1.LimitsChange.ToDomain, apiv1.FromLimitsChange)
	roundTrip(t, apiv1.NewApplication.ToDomain, apiv1.FromNewApplication)
	roundTrip(t, apiv1.KeySurvey.ToDomain, apiv1.FromKeySurvey)
	roundTrip(t, apiv1.ApplicationPage.ToDomain, apiv1.FromApplications)
	roundTrip(t, apiv1.ClusterStatus.ToDomain, apiv1.FromClusterStatus)
	roundTrip(t, apiv1.MigrationStep.ToDomain, apiv1.FromMigrationStep)
	roundTrip(t, apiv1.History.ToDomain, apiv1.FromHistory)
	same := func(m apiv1.SessionLookup) apiv1.SessionLookup { return m }
	roundTrip(t, same, func(m apiv1.SessionLookup) apiv1.SessionLookup { return apiv1.FromSessionLookup(m.ToDomain()) })
}
