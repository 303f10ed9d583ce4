package httpx

import (
	"net/http"
	"net/netip"
	"net/url"
	"strings"
)

// AddressResolver determines the client address of a request. It accepts X-Forwarded-For only from trusted proxies.
type AddressResolver struct {
	trusted []netip.Prefix
	// Unix marks the operator socket, whose clients have no address.
	Unix bool
}

// NewAddressResolver trusts the proxies in the given networks.
func NewAddressResolver(trusted []netip.Prefix) AddressResolver {
	normal := make([]netip.Prefix, len(trusted))
	for i, p := range trusted {
		normal[i] = unmapPrefix(p)
	}
	return AddressResolver{trusted: normal}
}

// ClientAddr returns the client's address, without zone and with IPv4-mapped addresses unmapped, or the zero Addr if it
// is unknown.
//
// Each proxy appends its client to X-Forwarded-For. The list is therefore read from the right, and only while the proxy
// that wrote an entry is trusted: entries further left may be forged.
func (a AddressResolver) ClientAddr(r *http.Request) netip.Addr {
	if a.Unix {
		return netip.Addr{}
	}
	client := PeerAddr(r.RemoteAddr)
	if !a.IsTrustedProxy(client) {
		return client
	}
	lines := r.Header["X-Forwarded-For"]
	for i := len(lines) - 1; i >= 0; i-- {
		for rest := lines[i]; rest != ""; {
			var entry string
			if comma := strings.LastIndexByte(rest, ','); comma >= 0 {
				rest, entry = rest[:comma], rest[comma+1:]
			} else {
				rest, entry = "", rest
			}
			before, err := parseForwardedEntry(strings.TrimSpace(entry))
			if err != nil {
				return client // malformed entry: fall back to the last valid address reported by a trusted proxy
			}
			if client = before; !a.IsTrustedProxy(client) {
				return client
			}
		}
	}
	return client
}

// SiteHost returns the host name that the browser requested, in lower case and without a port: that in
// X-Forwarded-Host, or else in Host. A client that reaches the node directly can choose either header, so the first
// needs no trusted proxy. A site's proxy must overwrite it.
//
// A list of different hosts is returned whole, which is the name of no site. No entry of it can be trusted: proxies
// route "Host: wiki.example:1,shop.example" to the first host, and forward all of it.
func SiteHost(r *http.Request) string {
	list := r.Host
	if forwarded := r.Header["X-Forwarded-Host"]; len(forwarded) > 0 {
		list = strings.Join(forwarded, ",")
	}
	first, rest, _ := strings.Cut(list, ",")
	host := hostName(first)
	for other := range strings.SplitSeq(rest, ",") {
		if other != "" && hostName(other) != host {
			return list
		}
	}
	return host
}

func hostName(hostPort string) string {
	return strings.ToLower((&url.URL{Host: strings.TrimSpace(hostPort)}).Hostname())
}

// ExtractIP adapts ClientAddr to Echo's IPExtractor.
func (a AddressResolver) ExtractIP(r *http.Request) string {
	if client := a.ClientAddr(r); client.IsValid() {
		return client.String()
	}
	return ""
}

// IsTrustedProxy reports whether the address belongs to a trusted proxy.
func (a AddressResolver) IsTrustedProxy(address netip.Addr) bool {
	if !address.IsValid() {
		return false
	}
	for _, p := range a.trusted {
		if p.Contains(address) {
			return true
		}
	}
	return false
}

// PeerAddr parses http.Request.RemoteAddr. It returns the zero Addr for a Unix socket.
func PeerAddr(remote string) netip.Addr {
	addrPort, err := netip.ParseAddrPort(remote)
	if err != nil {
		return netip.Addr{} // a Unix socket has no address
	}
	return normalizeAddress(addrPort.Addr())
}

// parseForwardedEntry parses an address with an optional port, which some proxies add.
func parseForwardedEntry(entry string) (netip.Addr, error) {
	if len(entry) > 1 && entry[0] == '[' && entry[len(entry)-1] == ']' {
		entry = entry[1 : len(entry)-1]
	}
	if address, err := netip.ParseAddr(entry); err == nil {
		return normalizeAddress(address), nil
	}
	addrPort, err := netip.ParseAddrPort(entry)
	if err != nil {
		return netip.Addr{}, err
	}
	return normalizeAddress(addrPort.Addr()), nil
}

func normalizeAddress(address netip.Addr) netip.Addr { return address.Unmap().WithZone("") }

func unmapPrefix(p netip.Prefix) netip.Prefix {
	const mappedBits = 96
	if p.Addr().Is4In6() && p.Bits() >= mappedBits {
		return netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-mappedBits).Masked()
	}
	return p.Masked()
}
