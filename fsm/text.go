package fsm

import (
	"slices"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// textIsValid tells whether every text of a command is UTF-8, as protobuf promises: the fast decoder does not look.
func textIsValid(c *fsmpb.Command) bool {
	switch k := c.Kind.(type) {
	case *fsmpb.Command_CreateSession:
		return loginIsValid(k.CreateSession)
	case *fsmpb.Command_TouchSession:
		return valid(verifiedUser(k.TouchSession.GetCaller()))
	case *fsmpb.Command_PatchAttributes:
		return valid(verifiedUser(k.PatchAttributes.GetCaller())) && changesAreValid(k.PatchAttributes.GetChanges())
	case *fsmpb.Command_AlterSession:
		return valid(verifiedUser(k.AlterSession.GetCaller())) && changesAreValid(k.AlterSession.GetChanges())
	case *fsmpb.Command_RotateSession:
		return valid(verifiedUser(k.RotateSession.GetCaller()))
	case *fsmpb.Command_RevokeSession:
		return valid(verifiedUser(k.RevokeSession.GetCaller()))
	case *fsmpb.Command_RevokeSessions:
		return valid(verifiedUser(k.RevokeSessions.GetCaller()))
	case *fsmpb.Command_ReportBackup:
		return valid(verifiedUser(k.ReportBackup.GetCaller()))
	case *fsmpb.Command_PatchPreferences:
		return changesAreValid(k.PatchPreferences.GetChanges())
	case *fsmpb.Command_ReportMemory:
		return valid(k.ReportMemory.GetDeparted())
	case *fsmpb.Command_HoldSealKeys:
		return valid(k.HoldSealKeys.GetNode())
	case *fsmpb.Command_ReplySealKeys:
		return valid(k.ReplySealKeys.GetNode())
	case *fsmpb.Command_ReplaceSealed:
		for _, c := range k.ReplaceSealed.GetChanges() {
			if !utf8.ValidString(c.GetName()) {
				return false
			}
		}
		return valid(k.ReplaceSealed.GetUser())
	case *fsmpb.Command_RevokeUserSessions:
		return valid(k.RevokeUserSessions.GetUser(), verifiedUser(k.RevokeUserSessions.GetCaller()))
	case *fsmpb.Command_PutUser:
		p := k.PutUser
		return valid(p.GetName(), p.GetNewName(), p.GetPasswordHash(), verifiedUser(p.GetCaller())) &&
			valid(p.GetPolicies().GetNames()...)
	case *fsmpb.Command_ResetAttempts:
		return valid(k.ResetAttempts.GetUser(), verifiedUser(k.ResetAttempts.GetCaller()))
	case *fsmpb.Command_UpgradePassword:
		return valid(k.UpgradePassword.GetUser(), k.UpgradePassword.GetPasswordHash())
	case *fsmpb.Command_DeleteUser:
		return valid(k.DeleteUser.GetName(), verifiedUser(k.DeleteUser.GetCaller()))
	case *fsmpb.Command_PutPolicy:
		return valid(k.PutPolicy.GetName(), verifiedUser(k.PutPolicy.GetCaller()))
	case *fsmpb.Command_DeletePolicy:
		return valid(k.DeletePolicy.GetName(), verifiedUser(k.DeletePolicy.GetCaller()))
	case *fsmpb.Command_PutLimits:
		return valid(verifiedUser(k.PutLimits.GetCaller()))
	case *fsmpb.Command_LoginFailed:
		return valid(k.LoginFailed.GetUser())
	case *fsmpb.Command_BeginImport:
		return importIsValid(k.BeginImport)
	case *fsmpb.Command_ImportRevisions:
		return valid(k.ImportRevisions.GetOrigin()) && !slices.ContainsFunc(k.ImportRevisions.GetPolicies(),
			func(m *fsmpb.StoredRevisions) bool { return !valid(m.GetPolicy()) })
	case *fsmpb.Command_ImportUsers:
		return valid(k.ImportUsers.GetOrigin()) && !slices.ContainsFunc(k.ImportUsers.GetUsers(),
			func(m *fsmpb.StoredUser) bool { return !movedUserIsValid(m) })
	case *fsmpb.Command_ImportSessions:
		return valid(k.ImportSessions.GetOrigin()) && !slices.ContainsFunc(k.ImportSessions.GetSessions(),
			func(m *fsmpb.StoredSession) bool { return !movedSessionIsValid(m) })
	case *fsmpb.Command_LeaveCluster:
		return valid(k.LeaveCluster.GetTarget())
	case *fsmpb.Command_FinishImport:
		return valid(k.FinishImport.GetOrigin())
	case *fsmpb.Command_PutApplication:
		p := k.PutApplication
		return valid(p.GetName(), verifiedUser(p.GetCaller())) && settingsAreValid(p.GetSettings()) &&
			loginIsValid(p.GetKey())
	case *fsmpb.Command_DeleteApplication:
		return valid(k.DeleteApplication.GetName(), verifiedUser(k.DeleteApplication.GetCaller()))
	case *fsmpb.Command_Transact:
		return transactIsValid(k.Transact)
	case *fsmpb.Command_Classify:
		return valid(k.Classify.GetApplication(), k.Classify.GetDetectedFramework())
	case *fsmpb.Command_ImportKeys:
		return valid(k.ImportKeys.GetOrigin()) &&
			!slices.ContainsFunc(k.ImportKeys.GetKeys(), func(r *fsmpb.StoredKey) bool { return !valid(r.Application) })
	case *fsmpb.Command_DelegateSession:
		c := k.DelegateSession
		return valid(c.GetLabel(), c.GetUserAgent(), verifiedUser(c.GetCaller()))
	case *fsmpb.Command_RevokeIdentity:
		return valid(k.RevokeIdentity.GetRealmUsers()...) && valid(verifiedUser(k.RevokeIdentity.GetCaller()))
	case *fsmpb.Command_HoldLease:
		return valid(k.HoldLease.Name)
	}
	return true
}

func loginIsValid(s *fsmpb.CreateSession) bool {
	return attributesAreValid(s.GetAttributes()) && attributesAreValid(s.GetCarried()) &&
		valid(s.GetUser(), s.GetPolicy(), s.GetUserAgent(), s.GetLabel(), verifiedUser(s.GetCaller()))
}

func importIsValid(m *fsmpb.BeginImport) bool {
	for _, p := range m.GetPolicies() {
		if !valid(p.GetPolicy().GetName(), verifiedUser(p.GetPolicy().GetCaller())) {
			return false
		}
	}
	return valid(m.GetOrigin())
}

func movedUserIsValid(m *fsmpb.StoredUser) bool {
	a := m.GetAccount().GetApplication()
	return valid(m.GetName(), m.GetAccount().GetPasswordHash()) &&
		valid(m.GetAccount().GetPolicies()...) && settingsAreValid(a.GetSettings()) &&
		attributesAreValid(m.GetPreferences())
}

func settingsAreValid(m *fsmpb.ApplicationSettings) bool {
	return valid(m.GetPolicy(), m.GetUserField(), m.GetRealm(), m.GetEviction(), m.GetFramework(), m.GetProfile()) &&
		valid(m.GetSessionPatterns()...)
}

func transactIsValid(m *fsmpb.Transact) bool {
	for _, tx := range m.GetTransactions() {
		for _, op := range tx.Operations {
			if !valid(op.Name) || slices.ContainsFunc(op.Hints, func(h *fsmpb.OwnerHint) bool { return !valid(h.Owner) }) {
				return false
			}
		}
	}
	return valid(m.GetApplication(), verifiedUser(m.GetCaller())) &&
		!slices.ContainsFunc(m.GetIncidents(), func(i *fsmpb.Incident) bool { return !valid(i.Kind, i.Detail) })
}

func movedSessionIsValid(m *fsmpb.StoredSession) bool {
	return valid(m.GetUser(), m.GetPolicy(), m.GetUserAgent(), m.GetNode(), m.GetLabel(), m.GetValue().GetApplication(),
		m.GetValue().GetPrefix()) && attributesAreValid(m.GetAttributes())
}

func attributesAreValid(attributes []*fsmpb.Attribute) bool {
	return !slices.ContainsFunc(attributes, func(a *fsmpb.Attribute) bool { return !utf8.ValidString(a.GetName()) })
}

func changesAreValid(changes []*fsmpb.AttributeChange) bool {
	for _, c := range changes {
		if !utf8.ValidString(c.GetName()) {
			return false
		}
	}
	return true
}

func verifiedUser(a *fsmpb.Caller) string { return a.GetVerified().GetUser() }

func valid(texts ...string) bool {
	for _, t := range texts {
		if !utf8.ValidString(t) {
			return false
		}
	}
	return true
}
