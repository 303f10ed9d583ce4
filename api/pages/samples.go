package pages

import "github.com/hydrastore/hydrastore/session"

// sampleViews returns views that exercise every part of every template.
func sampleViews() (all []view) {
	browserSession := device{
		ID: "id", Current: true, Browser: "Firefox", System: "Linux", Address: "192.0.2.7", Used: span{Days: 1},
	}
	program := device{ID: "id", Program: true, Agent: "curl", Application: "shop", Used: span{Minutes: 2}}
	codes := []string{
		"", problemWrong, problemCrossOrigin, problemUnavailable, problemUnknown, problemRejected,
		string(session.CodeThrottled), string(session.CodeSessionLimit), string(session.CodeConflict),
	}
	for _, page := range []string{pageLogin, pageLogout, pageDevices, pageMessage} {
		for _, code := range codes {
			for _, loggedIn := range []bool{false, true} {
				v := view{Page: page, User: "ann", LoggedIn: loggedIn, Again: !loggedIn, ReturnTo: "/", More: loggedIn}
				if code != "" {
					v.Problem = &problem{Code: code, Wait: span{Seconds: 1}}
				}
				if loggedIn {
					v.Devices, v.Programs = []device{browserSession, program}, []device{program, browserSession}
				}
				all = append(all, v)
			}
		}
	}
	return append(all, view{Page: pageLogin}, view{Page: pageDevices, Ended: true})
}
