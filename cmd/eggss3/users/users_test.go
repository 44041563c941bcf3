package users

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/versity/versitygw/auth"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

func TestMain(m *testing.M) {
	lease.CommonTime = time.Nanosecond // each test has several clients at work in one directory
	m.Run()
}

// TestAccounts: what one program adds or removes, a gateway that has leases knows with its next request.
func TestAccounts(t *testing.T) {
	ctx := t.Context()
	w := memcluster.New(t, memcluster.Config{})
	admin := New(w.Client(), "/")
	gateway := New(w.ClientWith(client.Options{Lease: true}), "/").Service(slog.New(slog.DiscardHandler))
	if _, err := gateway.GetUserAccount("bob"); err != auth.ErrNoSuchUser { //nolint:errorlint // versitygw compares it so
		t.Errorf("without accounts: %v", err)
	}
	if all, err := admin.List(ctx); err != nil || len(all) != 0 {
		t.Errorf("without accounts: %v, %v", all, err)
	}
	for _, u := range []User{
		{Access: "bob", Name: "bob", Secret: "secret of bob", UID: 7, GID: 8},
		{Access: "AKIA1", Name: "ann", Secret: "secret of ann", Admin: true},
	} {
		require.NoError(t, admin.Add(ctx, u))
	}
	if err := admin.Add(ctx, User{Access: "bob", Secret: "another secret"}); !errors.Is(err, eggs.Exist) {
		t.Errorf("the same access key again: %v", err)
	}
	for access, want := range map[string]auth.Account{
		"bob":   {Access: "bob", Secret: "secret of bob", Role: auth.RoleUserPlus, UserID: 7, GroupID: 8},
		"AKIA1": {Access: "AKIA1", Secret: "secret of ann", Role: auth.RoleAdmin},
	} {
		if got, err := gateway.GetUserAccount(access); err != nil || got != want {
			t.Errorf("%s: %+v, %v", access, got, err)
		}
	}
	all, err := admin.List(ctx)
	if err != nil || len(all) != 2 || all[0].Name != "ann" || all[1].Access != "bob" || all[0].Secret+all[1].Secret != "" {
		t.Errorf("the list is %+v, %v", all, err)
	}
	require.NoError(t, admin.Remove(ctx, "bob"))
	if missing, err := gateway.ResolveAccounts([]string{"AKIA1", "bob", "../bob"}); err != nil || len(missing) != 2 {
		t.Errorf("missing are %v, %v", missing, err)
	}
	if err := admin.Remove(ctx, "bob"); !errors.Is(err, eggs.NotExist) {
		t.Errorf("removed again: %v", err)
	}
	// The same key with another secret, as after a leak.
	require.NoError(t, admin.Add(ctx, User{Access: "bob", Secret: "new secret"}))
	if got, err := gateway.GetUserAccount("bob"); err != nil || got.Secret != "new secret" {
		t.Errorf("the new secret is not in force: %+v, %v", got, err)
	}
}

// TestForeignAccounts: whoever owns the top directory can rename .eggss3 away on a mount, and make another. Files in it
// that are not root's alone are no accounts.
func TestForeignAccounts(t *testing.T) {
	ctx := t.Context()
	c := memcluster.New(t, memcluster.Config{}).Client()
	s := New(c, "/")
	for i, change := range []func(*client.SetAttr){
		func(a *client.SetAttr) { a.UID = new(uint32(1000)) },
		func(a *client.SetAttr) { a.Mode = new(uint32(0o644)) },
	} {
		access := strings.Repeat("x", 2+i)
		require.NoError(t, s.Add(ctx, User{Access: access, Secret: "long enough"}))
		file, err := c.Walk(ctx, "/.eggss3/users/"+access)
		require.NoError(t, err)
		var a client.SetAttr
		change(&a)
		if _, err := c.SetAttr(ctx, file.ID, a); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Get(ctx, access); !errors.Is(err, eggs.Permission) {
			t.Errorf("%+v: %v", a, err)
		}
		if _, err := s.Service(slog.New(slog.DiscardHandler)).GetUserAccount(access); !errors.Is(err, auth.ErrNoSuchUser) {
			t.Errorf("a gateway takes it: %v", err)
		}
	}
}

// TestLentKey: versitygw's strings lie in the memory of a request, which the next one overwrites. A remembered account
// then had the access key of another account.
func TestLentKey(t *testing.T) {
	s := New(memcluster.New(t, memcluster.Config{}).Client(), "/")
	require.NoError(t, s.Add(t.Context(), User{Access: "bob", Secret: "secret of bob"}))
	gateway := s.Service(slog.New(slog.DiscardHandler))
	lent := []byte("bob")
	first, err := gateway.GetUserAccount(unsafe.String(&lent[0], len(lent)))
	require.NoError(t, err)
	copy(lent, "eve")
	if again, err := gateway.GetUserAccount("bob"); err != nil || first.Access != "bob" || again != first {
		t.Errorf("bob is %v, then %v, %v", first, again, err)
	}
}

func TestCheck(t *testing.T) {
	for _, access := range []string{"", "x", "a/b", "..", ".x", "a b", "a,b", "ASIA123", strings.Repeat("x", 129)} {
		if err := (&User{Access: access, Secret: "long enough"}).Check(); !errors.Is(err, eggs.Invalid) {
			t.Errorf("%q is an access key: %v", access, err)
		}
	}
	for _, secret := range []string{"", "short", strings.Repeat("x", 129)} {
		if err := (&User{Access: "bob", Secret: secret}).Check(); !errors.Is(err, eggs.Invalid) {
			t.Errorf("%q is a secret: %v", secret, err)
		}
	}
}
