package wire

// SharedRewriteVersion is the first protocol version in which a shared span is rewritten freely if the caller has seen
// all files that share it, and otherwise may only gain parity.
const SharedRewriteVersion = 13
