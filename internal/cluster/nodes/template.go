package nodes

import "github.com/coordinatord/coordinatord/internal/codec/servername"

// KnowsTemplates is the key of the setting by which a node says that it can advertise the templates of other nodes.
const KnowsTemplates = "feature.address-templates"

// Like a rack, the template is part of its setting's key.
const templatePrefix = "template."

// TemplateSetting returns the setting by which a node announces the template of its addresses, with its own id filled in.
func TemplateSetting(t servername.Template) Setting {
	return Setting{Key: templatePrefix + string(t), Value: "1"}
}

func (n *Node) template() servername.Template {
	return servername.Template(n.keySuffix(templatePrefix))
}

// Address returns the address that is advertised for a broker id at a node; false if the node has none.
//
// A daemon that knows no templates advertises the node's broker port. As long as there is one, all do so, because clients reconnect for
// ever when an id has two addresses.
func (im *Image) Address(n *Node, broker int32) (host string, port int32, ok bool) {
	if t := n.template(); t != "" && (im.AllHave(KnowsTemplates) || !im.hasPort(n, broker)) {
		return t.Address(broker)
	}
	at, ok := n.Port(broker)
	return n.Host, int32(at), ok
}

// hasAddress reports whether a node has an address that leads to this broker.
func (im *Image) hasAddress(n *Node, broker int32) bool {
	return n.template() != "" || im.hasPort(n, broker)
}
