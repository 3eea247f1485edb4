package nodes

import "github.com/coordinatord/coordinatord/internal/codec/servername"

// Like a rack, the template is part of its setting's key.
const templatePrefix = "template."

// TemplateSetting returns the setting by which a node announces the template of its addresses, with its own id filled in.
func TemplateSetting(t servername.Template) Setting {
	return Setting{Key: templatePrefix + string(t), Value: "1"}
}

func (n *Node) template() servername.Template {
	return servername.Template(n.keySuffix(templatePrefix))
}

// Address returns the address that is advertised for a broker id at the node; false if it has none.
func (n *Node) Address(broker int32) (host string, port int32, ok bool) {
	if t := n.template(); t != "" {
		return t.Address(broker)
	}
	at, ok := n.Port(broker)
	return n.Host, int32(at), ok
}

// hasAddress reports whether a node has an address that leads to this broker.
func (im *Image) hasAddress(n *Node, broker int32) bool {
	return n.template() != "" || im.hasPort(n, broker)
}
