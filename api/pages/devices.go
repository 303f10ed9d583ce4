package pages

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/agent"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// maxListed limits how many sessions of each kind a page lists.
const maxListed = 200

// showDevicesPage handles GET devices.
func (p *pageHandler) showDevicesPage(
	ctx context.Context, c contract.Call, current session.CheckResult, query url.Values,
) (protocol.Response, error) {
	v, err := p.devicesView(ctx, c, current)
	if err != nil {
		return protocol.Response{}, err
	}
	v.Ended = query.Has("ended")
	return p.templates.render(http.StatusOK, v), nil
}

func (p *pageHandler) devicesView(ctx context.Context, c contract.Call, current session.CheckResult) (pageView, error) {
	v := p.newView(pageDevices)
	v.User, v.AtLoginHost = current.User, c.Audience == p.sites.loginAudience
	v.HasPassword, v.NoPassword = hasLocalPassword(current), isFromProvider(current)
	v.SiteKey = siteKeyView{Offered: p.siteKeys, Choices: p.sites.hosts()}
	err := p.loadSessions(ctx, c, current, &v)
	return v, err
}

// loadSessions adds the sessions of the caller's user to the view.
func (p *pageHandler) loadSessions(
	ctx context.Context, c contract.Call, current session.CheckResult, v *pageView,
) error {
	for _, permanent := range []bool{false, true} {
		list, err := p.service.ListSessions(
			ctx, c, session.Filter{User: current.User, Permanent: permanent}, session.PageRequest{Limit: maxListed},
		)
		if err != nil {
			return err
		}
		for _, s := range list.Items {
			if s.IsSiteSession() { // it is part of its parent's device
				continue
			}
			d := newDeviceRow(s, current.At)
			d.Current = s.ID == current.ID
			if d.Program {
				v.Programs = append(v.Programs, d)
			} else {
				v.Devices = append(v.Devices, d)
			}
		}
		v.More = v.More || list.NextCursor != ""
	}
	sortDevicesByLastUse(v.Devices)
	sortDevicesByLastUse(v.Programs)
	return nil
}

// sortDevicesByLastUse puts the current session first, then the most recently used.
func sortDevicesByLastUse(all []deviceRow) {
	slices.SortStableFunc(all, func(a, b deviceRow) int {
		if a.Current && !b.Current {
			return -1
		}
		if b.Current && !a.Current {
			return 1
		}
		return cmp.Compare(b.usedAt.UnixMilli(), a.usedAt.UnixMilli())
	})
}

// changeDevices handles POST devices. It creates a site key, or revokes one of the user's sessions, or all but the
// current one.
func (p *pageHandler) changeDevices(
	ctx context.Context, c contract.Call, current session.CheckResult, form url.Values,
) (protocol.Response, error) {
	if form.Has("label") {
		return p.createSiteKey(ctx, c, current, form)
	}
	var err error
	if form.Has("others") {
		_, err = p.service.RevokeUserSessions(ctx, c, current.User, session.UserSessionFilter{ExceptCurrent: true})
	} else {
		var id session.ID
		if id, err = session.ParseID(form.Get("end")); err == nil {
			_, err = p.service.RevokeSession(ctx, c, id)
		}
	}
	if err != nil && session.CodeOf(err) != session.CodeNotFound { // not found = already expired
		return protocol.Response{}, err
	}
	return redirect(pageDevices, p.paths.Devices+"?ended"), nil
}

// deviceRow is a session as displayed to its user.
type deviceRow struct {
	ID      string
	Current bool   // the session viewing the page
	Program bool   // a permanent or delegated session
	KeySite string // the host that a site key opens; "" = not a site key
	Label   string // the label that the user gave the session; "" = none
	// Browser and System are names such as Firefox and Linux; "" = unknown. Agent names a non-browser client.
	Browser, System, Agent string
	Application            string          // the application that owns it; "" = none
	Address                string          // "" = unknown
	Used                   roundedDuration // time since last use
	usedAt                 time.Time
}

func newDeviceRow(s session.Session, now time.Time) deviceRow {
	d := deviceRow{
		ID: s.ID.String(), Program: s.Permanent || !s.Parent.IsZero(), Label: s.Label, Application: s.Application,
		Used: roundDuration(now.Sub(s.LastUsedAt)), usedAt: s.LastUsedAt,
	}
	d.KeySite, _ = s.Audience.KeySite()
	d.Browser, d.System, d.Agent = agent.ParseUserAgent(s.UserAgent)
	if s.ClientAddress.IsValid() {
		d.Address = s.ClientAddress.String()
	}
	return d
}
