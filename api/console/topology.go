package console

// topologyDiagram is the cluster diagram: the leader or shared store on top, connected by lines to the servers below.
type topologyDiagram struct {
	Width, Height, Middle int
	Hub                   *memberView // the leader; nil without a leader or with a shared store
	Spokes                []diagramNode
}

// diagramNode is a non-leader server and its position.
type diagramNode struct {
	memberView
	X int
}

// Diagram dimensions in SVG units, which equal CSS pixels on a phone.
const (
	topologyWidth  = 340
	topologyHeight = 256
	spokeWidth     = 100 // fits a name
)

func layoutTopologyDiagram(servers []memberView, hasSharedStore bool) topologyDiagram {
	p := topologyDiagram{Height: topologyHeight}
	for i := range servers {
		if servers[i].Leads() && !hasSharedStore && p.Hub == nil {
			p.Hub = &servers[i]
		} else {
			p.Spokes = append(p.Spokes, diagramNode{memberView: servers[i]})
		}
	}
	p.Width = max(topologyWidth, spokeWidth*len(p.Spokes))
	p.Middle = p.Width / 2
	for i := range p.Spokes {
		p.Spokes[i].X = (2*i + 1) * p.Width / (2 * len(p.Spokes))
	}
	return p
}
