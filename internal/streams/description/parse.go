package description

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"
)

// Kafka Streams prints a description like this:
//
//	Topologies:
//	   Sub-topology: 0
//	    Source: KSTREAM-SOURCE-0000000000 (topics: [orders])
//	      --> KSTREAM-AGGREGATE-0000000001
//	    Processor: KSTREAM-AGGREGATE-0000000001 (stores: [counts])
//	      --> none
//	      <-- KSTREAM-SOURCE-0000000000
//
// A log puts other text around these lines and between them, and a JMX console escapes or drops the line breaks. So the parser relies on
// neither. The steps are:
//
//  1. Undo the encoding and the escapes.
//  2. Find the headings and the nodes. The text up to the next one belongs to a node.
//  3. Read the arrows in that text, by the names of the sub-topology's nodes.
//  4. Check that each edge is stated at both its ends. A lost line or a cut end breaks that, so it cannot silently hide a node.

var (
	escapedBreak = regexp.MustCompile(`\\+[nr]|<br ?/?>|#01[25]`) // as in JSON, HTML and syslog
	escapedAngle = regexp.MustCompile(`(?i)\\+u00(3[ce])`)
	otherSpaces  = strings.NewReplacer("\r", "\n", "\u00a0", " ")

	// The end of a heading or a node. A node's name is found from there, since the text before it may have any word.
	item = regexp.MustCompile(`Sub-topology: +(\d+)( +for +global +store)?| \((topics|stores|topic|extractor class): ([^\n)]*)\)`)
	list = regexp.MustCompile(`^\[([^\[\]]*)\]$`)
)

var (
	roles  = map[string]Role{"topics": Source, "stores": Processor, "topic": Sink, "extractor class": Sink}
	labels = map[Role]string{Source: "Source: ", Processor: "Processor: ", Sink: "Sink: "}
)

// A section is a sub-topology whose edges are not yet read.
type section struct {
	Subtopology
	global bool
	tails  []string // the text after each node
}

// Parse reads the description in a file, which may have other text, and the same description several times.
func Parse(file []byte) (*Description, error) {
	text := escapedBreak.ReplaceAllString(decode(file), "\n")
	text = otherSpaces.Replace(html.UnescapeString(escapedAngle.ReplaceAllString(text, "&#x${1};")))
	var found *Description
	for sections := scan(text); len(sections) > 0; {
		end := 1
		for end < len(sections) && !slices.ContainsFunc(sections[:end], func(s *section) bool { return s.ID == sections[end].ID }) {
			end++
		}
		d, err := assemble(sections[:end])
		if err != nil {
			return nil, err
		}
		if found != nil && !found.Equal(d) {
			return nil, errors.New("it has several different topologies: keep only that of the application's present release")
		}
		found, sections = d, sections[end:]
	}
	if found == nil || len(found.Subtopologies) == 0 {
		return nil, errors.New(`it has no description of a topology, which begins with "Topologies:" and "Sub-topology: 0"`)
	}
	return found, nil
}

// decode reads UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it.
func decode(file []byte) string {
	for mark, order := range map[string]binary.ByteOrder{"\xff\xfe": binary.LittleEndian, "\xfe\xff": binary.BigEndian} { // the order is not seen: one mark fits
		if rest, ok := bytes.CutPrefix(file, []byte(mark)); ok {
			units := make([]uint16, len(rest)/2)
			for i := range units {
				units[i] = order.Uint16(rest[2*i:])
			}
			return string(utf16.Decode(units))
		}
	}
	return string(file)
}

func scan(text string) (sections []*section) {
	var open *section
	from := 0 // the end of the last heading or node
	closeTail := func(end int) {
		if open != nil && len(open.tails) < len(open.Nodes) {
			open.tails = append(open.tails, text[from:end])
		}
	}
	for _, at := range item.FindAllStringSubmatchIndex(text, -1) {
		if at[2] >= 0 {
			closeTail(at[0])
			open = &section{ID: text[at[2]:at[3]], global: at[4] >= 0}
			sections, from = append(sections, open), at[1]
			continue
		}
		attribute, value := text[at[6]:at[7]], text[at[8]:at[9]]
		n := Node{Role: roles[attribute]}
		start := strings.LastIndex(text[from:at[0]], labels[n.Role])
		if start < 0 || open == nil || strings.Contains(text[from+start:at[0]], "\n") { // another line of the log
			continue
		}
		n.Name = text[from+start+len(labels[n.Role]) : at[0]]
		switch attribute {
		case "topics":
			n.Topics = names(value)
		case "stores":
			n.Stores = names(value)
		case "topic":
			n.Topics = []string{value}
		}
		closeTail(from + start)
		open.Nodes, from = append(open.Nodes, n), at[1]
	}
	closeTail(len(text))
	return sections
}

// names returns the elements of a list such as [a, b], and none for other text, such as a pattern.
func names(value string) (all []string) {
	if match := list.FindStringSubmatch(value); match != nil {
		for name := range strings.SplitSeq(match[1], ",") {
			all = append(all, strings.TrimSpace(name))
		}
	}
	return slices.DeleteFunc(all, func(name string) bool { return name == "" })
}

func assemble(sections []*section) (*Description, error) {
	d := new(Description)
	var globalStores []string
	for _, s := range sections {
		if err := s.link(); err != nil {
			return nil, fmt.Errorf("its sub-topology %s is incomplete: %w. Save the whole description, without wrapping its lines", s.ID, err)
		}
		if s.global {
			globalStores = append(globalStores, s.Stores()...)
		} else {
			d.Subtopologies = append(d.Subtopologies, s.Subtopology)
		}
	}
	d.normalize(globalStores)
	return d, nil
}

// link sets the successors of the nodes.
func (s *section) link() error {
	known := namesOf(s.Nodes)
	if len(s.where(func(n *Node) bool { return n.Role == Source })) == 0 {
		return errors.New("it has no source")
	}
	if len(sorted(known)) < len(known) {
		return errors.New("two of its nodes have the same name")
	}
	slices.SortFunc(known, func(a, b string) int { return len(b) - len(a) }) // a name can begin with another
	predecessors := map[string][]string{}
	for i := range s.Nodes {
		n, ok := &s.Nodes[i], true
		if n.Role != Sink {
			n.Successors, ok = arrow(s.tails[i], "-->", known)
		}
		if !ok {
			return fmt.Errorf("the line with --> after %q is missing, or a node is", n.Name)
		}
		for _, next := range n.Successors {
			predecessors[next] = append(predecessors[next], n.Name)
		}
	}
	for i, n := range s.Nodes {
		stated, ok := arrow(s.tails[i], "<--", known)
		if ok == (n.Role == Source) || !slices.Equal(sorted(stated), sorted(predecessors[n.Name])) {
			return fmt.Errorf("the line with <-- after %q is missing, or does not fit the other nodes", n.Name)
		}
	}
	return nil
}

// arrow returns the nodes after the one arrow that is followed by nodes, or by the word none. A second would be that of a lost node.
func arrow(tail, symbol string, known []string) (nodes []string, ok bool) {
	arrows := 0
	for _, rest := range strings.Split(tail, symbol)[1:] {
		if listed, ok := nodesAt(strings.TrimLeft(rest, " "), known); ok {
			nodes = listed
			arrows++
		}
	}
	return nodes, arrows == 1
}

// nodesAt reads the list at the beginning of text. known has the longest names first.
func nodesAt(text string, known []string) (nodes []string, ok bool) {
	for more := true; more; {
		i := slices.IndexFunc(known, func(name string) bool { return beginsWith(text, name) })
		if i < 0 {
			return nil, nodes == nil && beginsWith(text, "none")
		}
		nodes = append(nodes, known[i])
		text, more = strings.CutPrefix(text[len(known[i]):], ", ")
	}
	return nodes, true
}

var partOfName = regexp.MustCompile(`^[\w.-]`)

// beginsWith reports whether text begins with a whole name.
func beginsWith(text, name string) bool {
	rest, ok := strings.CutPrefix(text, name)
	return ok && !partOfName.MatchString(rest)
}
