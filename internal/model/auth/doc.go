// Package auth turns the one secret of a cluster, its key, into all credentials: certificates for mutual TLS, gossip
// keys, cookies of files under construction, and the MACs of block certificates and proofs.
//
// It neither dials nor listens, and logs nothing. It does not decide what a peer may do; it says who the peer is.
//
// # The key file
//
// A text file of mode 0600. 0640 is accepted, so that a service's group may read it; on a read-only mount, such as a
// container's secrets, so is 0644. Lines that are empty or begin with '#' are skipped; each other line is a key:
//
//	eggsfs-key-1 ID SECRET
//
// SECRET is 32 random bytes in base64. ID is 16 hexadecimal digits derived from
// the secret, so a damaged line is noticed. The first key is the current one: it
// signs. The others only check. A key that is replaced, or is about to be, is there also as
//
//	#eggsfs-old-1 ID SECRET
//
// which older programs skip. Nodes accept cookies and proofs of such a key indefinitely, and nothing else.
//
// # Replacing the key
//
// All nodes go through three phases, one after the other, and none begins one before all have ended the last: (1) the
// old key signs and the new one is accepted, (2) the new one signs and the old one is accepted, (3) there is only the
// new one. See Key.Rotate and Key.Step.
//
// A client names the key that it knows among the protocols that it offers, and the node shows a certificate of that
// one. To clients that name none it shows the old key's until phase 3.
//
// A restricted key is a file of its own, with one line:
//
//	eggsfs-client-1 ID ROLE NAME CERTIFICATE PRIVATE AUTHORITIES
//
// ID is derived from the certificate's public key, ROLE is client or reader. The rest is in base64: the certificate in
// DER, the 32 bytes of the private key, and the authorities of the cluster's key in DER, first the one that signed the
// certificate. Nothing in it reveals the cluster's secret. When that is replaced, Key.Renew signs the certificate
// again.
//
// # Derivation
//
// HKDF-SHA256 of the secret, without salt, with one label for each use:
//
//	eggsfs/1/id          8 bytes, the key's id
//	eggsfs/1/ca          32 bytes, the Ed25519 seed of the certificate authority
//	eggsfs/1/gossip      32 bytes, memberlist's AES-256-GCM key
//	eggsfs/1/cookie      32 bytes, the MAC key of cookies
//	eggsfs/1/disk/ID     32 bytes, the MAC key of the disk with that id in hex
//
// # Certificates
//
// Whoever holds the key can derive the authority's private key and mints its
// own certificate: an Ed25519 key generated in each process, valid from
// 2000 to 9999 so that no clock cuts a node off. Its one URI says who it is:
// eggs://node/ID, eggs://client, or eggs://role-ROLE/NAME for a restricted key. For a confined key, ROLE is followed
// by a dot and the id of its volume in hexadecimal, here and in its file (since d2006585).
// Only a node's certificate may serve. Both ends check the other's.
//
// # MACs
//
// HMAC-SHA256 cut to 16 bytes, over a letter that says what it allows (w, r, e:
// write, read, erase; W, E: proof of write, of erase) and the fields it covers,
// 8 bytes each, little-endian. Comparison takes constant time. In a restored cluster the first field of a block
// MAC, the disk, is XORed with the cluster id: see Blocks.Bind.
package auth
