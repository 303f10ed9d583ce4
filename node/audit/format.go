package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/fsm"
)

// Description returns a human-readable summary of the line. Client-supplied text is included unescaped.
func (l MatchedLine) Description() string {
	switch fsm.EventKind(l.Event) {
	case fsm.EventLogin:
		return "logged in" + describeLoginMethod(l.Line)
	case fsm.EventLoginRepeated:
		return "repeated a login and got a new key"
	case fsm.EventLoginFailed:
		return describeLoginFailure(l.Line)
	case fsm.EventLoginAfterRevoke:
		return "logged in right after a revocation, possibly by a remember-me cookie"
	case fsm.EventWriteSuppressed:
		return "stays logged out: " + l.Actor + " saved the session again after its " + l.Reason +
			", and that write was not stored" + describeOmitted(l.Line)
	case fsm.EventAnonymousEvicted:
		return "an anonymous session was evicted, at the application's memory quota or a session limit" +
			describeOmitted(l.Line)
	case fsm.EventSessionImported:
		return "the session was restored from a backup, or migrated from another cluster"
	case fsm.EventKeyRotated:
		return "got a new key for the session"
	case fsm.EventDeviceBound:
		return "bound the session to the device"
	case fsm.EventKeyRejected:
		return "is still logged in, but a client at " + cmp.Or(l.ActorIP, "an unknown address") +
			" used an old key of the device-bound session, and may have stolen its cookie"
	case fsm.EventReauthenticated:
		return "reauthenticated" + describeLoginMethod(l.Line)
	case fsm.EventSecondFactorChanged:
		return "second factors: " + strings.ReplaceAll(l.Reason, "_", " ") + describeActor(l.Line)
	case fsm.EventSetupLinkIssued:
		return "setup link issued for: " + strings.ReplaceAll(l.Reason, "_", " ") + describeActor(l.Line)
	case fsm.EventSessionEnded:
		return describeSessionEnd(l)
	case fsm.EventUserSessionsRevoked:
		if l.Cause == fsm.CauseProvider.String() {
			return "all sessions of the user were ended, because the identity provider logged the user out"
		}
		return "all sessions of the user were ended" + describeActor(l.Line)
	case gapEvent:
		return "LINES ARE MISSING HERE (" + l.Reason + "): look at another node's audit log"
	}
	text := strings.ReplaceAll(l.Event, "_", " ")
	if l.Policy != "" {
		text += " " + l.Policy
	}
	switch {
	case l.PasswordChanged && fsm.EventKind(l.Event) == fsm.EventUserCreated:
		text += ", with a password"
	case l.PasswordChanged:
		text += ", with a new password"
	}
	for _, name := range slices.Sorted(maps.Keys(l.Changes)) {
		text += fmt.Sprintf(", %s: %v", name, l.Changes[name].To)
	}
	return text + describeActor(l.Line)
}

// describeOmitted mentions the earlier events of the line's kind that exceeded their allowance.
func describeOmitted(l Line) string {
	if l.Count == 0 {
		return ""
	}
	return fmt.Sprintf(" (earlier events of this kind in the application that have no line: %d)", l.Count)
}

// describeActor names the actor, unless that is the line's own user.
func describeActor(l Line) string {
	switch {
	case l.System:
		return ", by an operator or the cluster itself"
	case l.Actor != "" && l.Actor != l.User:
		return ", by " + l.Actor
	}
	return ""
}

func describeLoginMethod(l Line) string {
	if l.SecondFactor && l.Method != "delegation" {
		return describeFirstFactor(l) + " and a second factor"
	}
	return describeFirstFactor(l)
}

func describeFirstFactor(l Line) string {
	switch l.Method {
	case "password":
		return " with a password"
	case "directory":
		return " with a directory password"
	case "oidc":
		return " through an identity provider"
	case "trusted":
		return " through the service " + l.Actor
	case "application":
		if l.Actor == "" { // not by a write of the application
			return " earlier, and was recognised when the application's stored keys were reclassified"
		}
		return " to the application " + l.Actor
	case "site_key":
		return " the program " + strconv.Quote(l.Label) + ", with a site key"
	case "delegation":
		if l.Label == "" {
			return " at a site, by single sign-on"
		}
		return " the program " + strconv.Quote(l.Label)
	}
	return ""
}

// describeSessionEnd describes why a session ended.
func describeSessionEnd(l MatchedLine) string {
	switch l.Cause {
	case fsm.CauseLogout.String():
		return "logged out" + describeActor(l.Line)
	case fsm.CauseIdle.String():
		if l.Reason == fsm.ReasonTTL {
			return "logged out, because the TTL that the application gave the session ran out"
		}
		return "logged out, because the session was not used for its idle timeout"
	case fsm.CauseInactive.String():
		return "logged out, because the user did nothing for the policy's inactivity timeout"
	case fsm.CauseAbsolute.String():
		return "logged out, because the session reached its absolute lifetime"
	case fsm.CauseRevoked.String():
		return "logged out, because the session was revoked" + describeActor(l.Line)
	case fsm.CauseReused.String():
		return "logged out, because an old key was used from " + cmp.Or(l.ActorIP, "an unknown address") +
			": it may have been stolen"
	case fsm.CauseReplaced.String():
		return "logged out, because a new login replaced the session"
	case fsm.CauseEvicted.String():
		return "logged out, because a session limit evicted the session for a new login"
	case fsm.CauseQuota.String():
		return "logged out, because the user's sessions exceeded their memory quota"
	case fsm.CauseParent.String():
		if l.Label == "" {
			return "logged out at a site, because the session at the login host ended"
		}
		return "logged out the program " + strconv.Quote(l.Label) + ", because its parent session ended"
	case fsm.CauseProvider.String():
		return "logged out, because the identity provider logged the user out"
	case fsm.CauseRefused.String():
		if l.Reason == fsm.ReasonDirectory {
			return "logged out, because the user was deleted or disabled in the directory"
		}
		return "logged out, because the identity provider refused to confirm the session"
	case fsm.CauseNotAllowed.String():
		if l.Reason == fsm.ReasonDirectory {
			return "logged out, because the user's groups in the directory no longer allow the session"
		}
		return "logged out, because the user's groups or address at the identity provider are no longer allowed here"
	case fsm.CauseRenamed.String():
		return "logged out, because the user has another name at the identity provider"
	case fsm.CauseUnconfirmed.String():
		if l.Reason == fsm.ReasonDirectory {
			return "logged out, because the directory had not confirmed the user within confirmation_lifetime"
		}
		return "logged out, because the identity provider could not confirm the session within oidc.max_outage"
	case fsm.CauseUnbound.String():
		return "logged out, because the policy requires a device-bound session, and the browser did not bind it"
	case fsm.CauseUser.String():
		return "logged out, because " + describeUserChange(l.UserChange)
	}
	return "logged out: " + l.Cause
}

// describeUserChange describes the change to a user account that ended a session. l is that change's line, or nil if
// the audit log lacks it.
func describeUserChange(l *Line) string {
	if l == nil {
		return "the user was disabled or deleted, got a new password or a first second factor, lost a policy, or had all " +
			"sessions revoked"
	}
	text := "the user was disabled"
	switch {
	case l.Cause == fsm.CauseProvider.String():
		return "the identity provider logged the user out"
	case l.Event == string(fsm.EventUserDeleted):
		text = "the user was deleted"
	case l.Event == string(fsm.EventUserSessionsRevoked):
		text = "all sessions of the user were revoked"
	case l.PasswordChanged:
		text = "the user got a new password"
	}
	return text + describeActor(*l)
}

// describeLoginFailure describes why a login failed.
func describeLoginFailure(l Line) string {
	if l.Reason == "unreported" {
		return fmt.Sprintf("more logins failed, too fast for a line each: %d", l.Count)
	}
	why, known := map[string]string{
		"wrong_password": "the password was wrong",
		"unknown_user":   "there is no such user",
		"no_password":    "the user has no password",
		"directory":      "the directories rejected the user or the password",
		"challenge":      "the challenge was forged, replayed or expired",
		"no_md5_login":   "the user may not log in by MD5 or by a challenge",

		"wrong_second_factor": "the code or passkey was wrong",
		"user_disabled":       "the user is disabled",
		"throttled":           "too many logins had failed before, so the password was not checked",

		"not_allowed":     "the user is in none of allowed_groups, allowed_domains and allowed_users",
		"invalid_claims":  "the identity provider sent no valid user name, or too many groups",
		"group_overage":   "the identity provider left out the user's groups, because there are too many",
		"no_auth_time":    "the identity provider did not report a recent authentication (auth_time)",
		"no_console_role": "the user has no role that opens the console",
	}[l.Reason]
	if !known {
		why = l.Reason
		if l.Field != "" {
			why += " (" + l.Field + ")"
		}
	}
	return "could not log in: " + why
}
