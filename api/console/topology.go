package console

// picture is the cluster drawn: what the servers follow stands above, they stand below, and lines join them.
type picture struct {
	Width, Height, Middle int
	Hub                   *server // the leader; nil = there is none, or the servers share a store
	Spokes                []spoke
}

// spoke is a server that follows, with its place.
type spoke struct {
	server
	X int
}

// Measures of the picture, in its own units: CSS pixels on a phone.
const (
	pictureWidth  = 340
	pictureHeight = 256
	spokeWidth    = 100 // room for a name
)

func draw(servers []server, shared bool) picture {
	p := picture{Height: pictureHeight}
	for i := range servers {
		if servers[i].Leads() && !shared && p.Hub == nil {
			p.Hub = &servers[i]
		} else {
			p.Spokes = append(p.Spokes, spoke{server: servers[i]})
		}
	}
	p.Width = max(pictureWidth, spokeWidth*len(p.Spokes))
	p.Middle = p.Width / 2
	for i := range p.Spokes {
		p.Spokes[i].X = (2*i + 1) * p.Width / (2 * len(p.Spokes))
	}
	return p
}
