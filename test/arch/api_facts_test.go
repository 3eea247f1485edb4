package arch

import (
	"fmt"
	"go/types"
	"slices"
	"strings"
)

// api collects facts that an importer can rely on, one a line. A compatible change only adds facts.
type api struct {
	facts []string
	// releasedAs has the released name of a type, which may be an alias by now.
	releasedAs map[*types.TypeName]string
}

// describeAPI returns the sorted facts of pkgs. The types that the names in released stand for go by those names.
func describeAPI(pkgs []*types.Package, released map[string]bool) []string {
	a := api{releasedAs: map[*types.TypeName]string{}}
	var exported []types.Object
	for _, p := range pkgs {
		for _, name := range p.Scope().Names() {
			obj := p.Scope().Lookup(name)
			if obj.Exported() {
				exported = append(exported, obj)
			}
			if named, ok := types.Unalias(obj.Type()).(*types.Named); ok && released[qualified(obj)] {
				a.releasedAs[named.Obj()] = qualified(obj)
			}
		}
	}
	for _, obj := range exported {
		switch name := qualified(obj); obj := obj.(type) {
		case *types.Const:
			a.add(name, "const", a.format(obj.Type()), "=", obj.Val().ExactString())
		case *types.Var:
			a.add(name, "var", a.format(obj.Type()))
		case *types.Func:
			a.add(name, a.format(obj.Type()))
		case *types.TypeName:
			a.addType(name, types.Unalias(obj.Type()))
		}
	}
	slices.Sort(a.facts)
	return slices.Compact(a.facts)
}

func qualified(obj types.Object) string {
	if obj.Pkg() == nil {
		return obj.Name()
	}
	return strings.TrimPrefix(obj.Pkg().Path(), module+"/") + "." + obj.Name()
}

func (a *api) add(words ...string) { a.facts = append(a.facts, strings.Join(words, " ")) }

func (a *api) addType(name string, t types.Type) {
	if target := a.format(t); target != name {
		a.add(name, "alias", target)
		return
	}
	switch u := t.Underlying().(type) {
	case *types.Struct:
		a.add(name, "type struct")
		if types.Comparable(t) {
			a.add(name, "is comparable")
		}
		a.addFields(name, u)
	case *types.Interface:
		a.add(name, "type interface")
		var methods []string
		sealed := false
		for m := range u.Methods() {
			methods, sealed = append(methods, m.Name()), sealed || !m.Exported()
		}
		if !sealed {
			a.add(name, "requires only", fmt.Sprint(methods))
		}
	default:
		a.add(name, "type", a.format(u))
	}
	for kind, receiver := range map[string]types.Type{"method": t, "pointer method": types.NewPointer(t)} {
		for m := range types.NewMethodSet(receiver).Methods() {
			if m.Obj().Exported() {
				a.add(name+"."+m.Obj().Name(), kind, a.format(m.Type()))
			}
		}
	}
}

// addFields tells promoted fields from direct ones, because only direct ones can stand in a literal.
func (a *api) addFields(name string, s *types.Struct) {
	for f := range s.Fields() {
		if f.Exported() {
			a.add(name+"."+f.Name(), "field", a.format(f.Type()))
		}
		if embedded, ok := f.Type().Underlying().(*types.Struct); ok && f.Embedded() {
			a.addFields(name+".(embedded)", embedded)
		}
	}
}

// format is [types.TypeString] without aliases and the names of parameters.
func (a *api) format(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		name, ok := a.releasedAs[t.Obj()]
		if !ok {
			name = qualified(t.Obj())
		}
		for arg := range t.TypeArgs().Types() {
			name += "[" + a.format(arg) + "]"
		}
		return name
	case *types.Basic:
		return types.Typ[t.Kind()].Name()
	case *types.Pointer:
		return "*" + a.format(t.Elem())
	case *types.Slice:
		return "[]" + a.format(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), a.format(t.Elem()))
	case *types.Map:
		return "map[" + a.format(t.Key()) + "]" + a.format(t.Elem())
	case *types.Chan:
		return [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + a.format(t.Elem())
	case *types.Signature:
		return strings.TrimSuffix("func"+a.formatList(t.Params(), t.Variadic())+" "+a.formatList(t.Results(), false), " ()")
	case *types.Interface:
		if t.Empty() { // go/types prints it as "interface{}" or "any", depending on its release
			return "any"
		}
		return t.String()
	default:
		return t.String()
	}
}

func (a *api) formatList(list *types.Tuple, variadic bool) string {
	var parts []string
	for v := range list.Variables() {
		parts = append(parts, a.format(v.Type()))
	}
	if last := len(parts) - 1; variadic {
		parts[last] = "..." + strings.TrimPrefix(parts[last], "[]")
	}
	return "(" + strings.Join(parts, ", ") + ")"
}
