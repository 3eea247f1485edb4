package principal

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestNames: what Java 17 calls the subjects of certificates that OpenSSL made.
func TestNames(t *testing.T) {
	t.Parallel()
	for subject, want := range map[string]string{
		"3010310e300c06035504030c05616c696365": `CN=alice`,
		"3066310b3009060355040613024445310f300d06035504080c064265726c696e310e300c06035504070c054d6974746531133011060355040a0c0a41636d652c20496e632e3111300f060355040b0c085365727669636573310e300c06035504030c05616c696365": `CN=alice,OU=Services,O=Acme\, Inc.,L=Mitte,ST=Berlin,C=DE`,
		"305231133011060a0992268993f22c64011916036f726731173015060a0992268993f22c64011916076578616d706c6531123010060a0992268993f22c6401010c027537310e300c06035504030c05616c696365":                                         `CN=alice,UID=u7,DC=example,DC=org`,
		"302b310d300b060355040a0c0441636d65311a300a060355040b0c036f7073300c06035504030c05616c696365":                                                                                                                       `OU=ops+CN=alice,O=Acme`,
		"3032310e300c06035504030c05616c6963653120301e06092a864886f70d0109011611616c696365406578616d706c652e6f7267":                                                                                                         `1.2.840.113549.1.9.1=#1611616c696365406578616d706c652e6f7267,CN=alice`,
		"3048310b3009060355040513023137310e300c06035504030c05616c696365310b3009060355040c0c024472310f300d06035504090c064d61696e2031310b300906035504110c023132":                                                             `2.5.4.17=#0c023132,STREET=Main 1,2.5.4.12=#0c024472,CN=alice,2.5.4.5=#13023137`,
		"30193117301506035504030c0e20236122623b3c633e3d645c6520":                                                                                                                                                           `CN=\ \#a\"b\;\<c\>\=d\\e\ `,
		"300d310b300906035504030c022378":                                           `CN=\#x`,
		"30183116301406035504030c0d4ac3bc7267656e2047726fc39f":                     `CN=Jürgen Groß`,
		"300f310d300b06035504030c0461202062":                                       `CN=a  b`,
		"3022310c300a060355040a0c03782f793112301006035504030c09612a625f6340642665": `CN=a*b_c@d&e,O=x/y`,
		"300c310a300806035504030c0120":                                             `CN=\ `,
	} {
		der, err := hex.DecodeString(subject)
		require.NoError(t, err)
		got, err := Name(der)
		require.NoError(t, err, want)
		require.Equal(t, want, got)
	}
	for _, bad := range []string{"", "30", "300f310d300b06035504030c04610a2062", "300f310d300b06035504031e0400610062"} {
		der, err := hex.DecodeString(bad)
		require.NoError(t, err)
		_, err = Name(der)
		require.Error(t, err, bad)
	}
}

const (
	duke  = "CN=Duke,OU=ServiceUsers,O=Org,C=US"
	alice = "CN=Alice,OU=ops,O=Acme"
)

// TestRules: what Kafka 4.4 makes of names. The first ones are the examples of its documentation.
func TestRules(t *testing.T) {
	t.Parallel()
	documented := "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L,RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L,DEFAULT"
	for _, c := range []struct{ rules, name, want string }{
		{documented, "CN=serviceuser,OU=ServiceUsers,O=Unknown,L=Unknown,ST=Unknown,C=Unknown", "serviceuser"},
		{documented, "CN=adminUser,OU=Admin,O=Unknown,L=Unknown,ST=Unknown,C=Unknown", "adminuser@admin"},
		{documented, "OU=x,cn=Some.One,O=y", "some.one"},
		{documented, "OU=x", "OU=x"},
		{"DEFAULT", alice, alice},
		{"  ,, DEFAULT ,,", alice, alice},
		{"RULE:^CN=(.*?),.*$/$1/L,DEFAULT", alice, "alice"},
		{"RULE:^CN=(.*?),.*$/$1/U , DEFAULT", duke, "DUKE"},
		{"RULE:.*/user/", alice, "useruser"},
		{"RULE:^.*$/user/", alice, "user"},
		{"RULE:(.*)/$1/", alice, alice},
		{"RULE:CN=(.*?)/$1/", "CN=Alice", "Alice"},
		{"RULE:CN=([^,]*).*/$1/", alice, "Alice"},
		{"RULE:CN=([^,]*),?.*?/$1/", alice, "AliceOU=ops,O=Acme"},
		{"RULE:.*?/x/", "abc", "xaxbxcx"},
		{"RULE:a*/x/", "aaa", "xx"},
		{"RULE:^CN=(.*?),.*$/$1$4/", alice, "Alice$4"},
		{"RULE:^CN=(.*?),.*$/$12/", alice, "Alice2"},
		{"RULE:^(.*)$/$10/", "ab", "ab0"},
		{"RULE:^(.*)$/$01/", "ab", "ab"},
		{"RULE:^.*$/$0/", alice, alice},
		{`RULE:^(.*)$/a\$1\/\\b/`, alice, `a$1/\b`},
		{"RULE:^CN=(?<name>.*?),.*$/${name}/U", alice, "ALICE"},
		{`RULE:^CN=((\\, *|\w)+)(,.*|$)/$1/,DEFAULT`, `CN=Tkac\, Adam,OU=ITZ,DC=geodis,DC=cz`, `Tkac\, Adam`},
		{`RULE:,RULE:,/,RULE:,\//U,RULE:,/RULE:,/,RULE:, DEFAULT, /DEFAULT/,DEFAULT`, ",RULE:,", ",RULE:,/"},
		{`RULE:,RULE:,/,RULE:,\//U,RULE:,/RULE:,/,RULE:, DEFAULT, /DEFAULT/,DEFAULT`, ",", "RULE:,"},
		{"RULE://,RULE:/x/,DEFAULT", alice, alice},
	} {
		rules, err := Parse(c.rules)
		require.NoError(t, err, c.rules)
		got, err := rules.apply(c.name)
		require.NoError(t, err, "%s of %s", c.rules, c.name)
		require.Equal(t, c.want, got, "%s of %s", c.rules, c.name)
	}
}

func TestNamesWithoutAUser(t *testing.T) {
	t.Parallel()
	for rules, name := range map[string]string{"RULE:^CN=(.*?),.*$/$1/": "OU=x", "RULE:^CN=(.*?),.*$/$1/L": "CN=,O=x"} {
		r, err := Parse(rules)
		require.NoError(t, err)
		_, err = r.apply(name)
		require.ErrorContains(t, err, name)
	}
}

// TestRefusedRules: those that Kafka refuses at its start, those with which it would refuse every client, and those that Java reads otherwise.
func TestRefusedRules(t *testing.T) {
	t.Parallel()
	for _, rules := range []string{
		"", " , ", "default", "DEFAUL", "DEFAULT/L", "DEFAULT DEFAULT", "DEFAULT,x", "DEFAULT RULE:a/b/",
		"RULE:CN=(.*?),OU=ServiceUsers.*/$1", "rule:^CN=(.*?),OU=ServiceUsers.*$/$1/", "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L/U",
		"RULE:^CN=(.*?),OU=ServiceUsers.*$/L", "RULE:^CN=(.*?),OU=ServiceUsers.*$/LU", "RULE:a/b/ L", "RULE:a/b/L L", "RULE:a/b/X", "RULE:(/b/", "RULE:a)(b/c/",
		"RULE:^.*$/$1/", "RULE:^.*$/a$/", "RULE:^.*$/$x/", "RULE:^(.*)$/${x}/", `RULE:a\/b/c\`,
		`RULE:(a)\1/b/`, "RULE:[a-z&&[b]]/b/", "RULE:[[:alpha:]]/b/", "RULE:(?U)a/b/", "RULE:(?=a)a/b/", "RULE:[]a]/b/", `RULE:\Qa/b/`,
	} {
		_, err := Parse(rules)
		require.Error(t, err, rules)
		require.NotContains(t, err.Error(), "\n")
	}
}

// FuzzRules: whatever is written down is read or refused, and what is read gives the same user each time.
func FuzzRules(f *testing.F) {
	f.Add("RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L,DEFAULT", duke)
	f.Add(`RULE:(a|b)*/$1\/$0/U , RULE:^.*$/x/`, "ab")
	f.Add("RULE:[^a&]+/${x}/", "b")
	f.Fuzz(func(t *testing.T, text, name string) {
		if len(text) > 200 || len(name) > 200 {
			return
		}
		rules, err := Parse(text)
		if err != nil {
			return
		}
		again, err := Parse(" ," + text + ", ")
		if err != nil {
			t.Fatalf("%q is refused with commas around it: %v", text, err)
		}
		one, err := rules.apply(name)
		two, err2 := again.apply(name)
		if one != two || (err == nil) != (err2 == nil) {
			t.Fatalf("%q makes %q and %q of %q", text, one, two, name)
		}
		if strings.TrimSpace(text) == Default && one != name {
			t.Fatalf("DEFAULT makes %q of %q", one, name)
		}
	})
}

// FuzzNames: a name from a certificate is read or refused.
func FuzzNames(f *testing.F) {
	for _, s := range []string{"3010310e300c06035504030c05616c696365", "302b310d300b060355040a0c0441636d65311a300a060355040b0c036f7073300c06035504030c05616c696365"} {
		der, err := hex.DecodeString(s)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(der)
	}
	f.Fuzz(func(t *testing.T, der []byte) {
		if name, err := Name(der); err == nil && strings.ContainsFunc(name, isControlOrNewline) {
			t.Fatalf("%q has a line break", name)
		}
	})
}
