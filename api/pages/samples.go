package pages

import (
	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// templateValidationViews returns views that exercise every part of every template.
func templateValidationViews() (all []pageView) {
	browserSession := deviceRow{
		ID: "id", Current: true, Browser: "Firefox", System: "Linux", Address: "192.0.2.7", Used: roundedDuration{Days: 1},
	}
	program := deviceRow{ID: "id", Program: true, Agent: "curl", Application: "shop", Used: roundedDuration{Minutes: 2}}
	program.KeySite = "wiki.example"
	codes := []string{
		"", problemWrong, problemCrossOrigin, problemUnavailable, problemUnknown, problemRejected, problemPasswordSet,
		problemUnknownSite, problemHandoff, problemCurrentPassword, problemRepeatedPassword, problemNewPassword,
		session.FieldCode, contract.FieldPendingLogin, contract.FieldSecondFactor, contract.FieldPin, contract.FieldSiteKey,
		contract.FieldEnrollment, contract.FieldSetupLink,
		idp.FieldPermanent, problemProviderLogout,
		string(session.CodeThrottled), string(session.CodeSessionLimit), string(session.CodeConflict),
		string(protocol.PlainHTTP), string(protocol.UntrustedProxy),
	}
	factors := contract.SecondFactorList{Items: []contract.SecondFactor{{ID: contract.FactorTOTP},
		{ID: "id", Label: "key"}}}
	for _, page := range []string{
		pageLogin, pageLogout, pageDevices, pageForbidden, pageMessage,
		pagePassword, pagePrompt, pageFactors, pageRecoveryCodes, pageSiteKey, pageSetup,
	} {
		for _, code := range append(providerProblems(), codes...) {
			for _, loggedIn := range []bool{false, true} {
				v := pageView{Page: page, User: "ann", LoggedIn: loggedIn, Again: !loggedIn, ReturnTo: "/", More: loggedIn}
				v.Providers = []providerButton{{Title: "Example", Path: "/"}}
				v.OfferRemember = true
				v.Remember = true
				v.Organization, v.Site = "Example", "wiki.example"
				v.AtLoginHost = code == ""
				v.SiteKey = siteKeyView{Offered: true, Choices: []string{v.Site}, Site: v.Site, Key: "key", Expires: true}
				v.HasPassword = loggedIn
				v.Changed = code == ""
				if code != "" {
					v.Problem = &errorView{Code: code, Wait: roundedDuration{Seconds: 1}}
				}
				v.Setup.SetupSteps = session.SetupSteps{Password: loggedIn, SecondFactor: code == ""}
				v.Prompt.Enroll = loggedIn
				v.Prompt.LoggedIn = loggedIn
				v.Prompt.HasTOTP = code == ""
				v.Prompt.PasskeyOptions = "{}"
				if loggedIn {
					v.Factors, v.RecoveryCodes = factors, []string{"code"}
					v.Devices, v.Programs = []deviceRow{browserSession, program}, []deviceRow{program, browserSession}
				}
				all = append(all, v)
			}
		}
	}
	return append(all, pageView{Page: pageLogin}, pageView{Page: pageDevices, Ended: true})
}
