// TLS for load.c's nonblocking sockets. The client offers one version, cipher and key exchange, and resumes no session,
// so that all servers do the same work.
#include <openssl/err.h>

static void tls_die(const char *what) {
  ERR_print_errors_fp(stderr);
  die(what);
}

// Returns a context that trusts only the certificate in this PEM file.
static SSL_CTX *tls_context(const char *certificate) {
  SSL_CTX *context = SSL_CTX_new(TLS_client_method());
  if (!context || !SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) ||
      !SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256") || !SSL_CTX_set1_groups_list(context, "X25519") ||
      !SSL_CTX_load_verify_locations(context, certificate, 0))
    tls_die("cannot configure TLS");
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, 0);
  SSL_CTX_set_read_ahead(context, 1);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
  signal(SIGPIPE, SIG_IGN); // OpenSSL writes without MSG_NOSIGNAL
  return context;
}

// Continues a handshake, and returns whether it is complete. The client's messages fit into a new socket's buffer.
static int tls_handshake(SSL *tls) {
  int result = SSL_connect(tls);
  if (result != 1 && SSL_get_error(tls, result) != SSL_ERROR_WANT_READ) tls_die("the TLS handshake failed");
  return result == 1;
}

// Converts the result of SSL_read or SSL_write to that of recv or send.
static ssize_t tls_result(SSL *tls, int result) {
  if (result > 0) return result;
  int error = SSL_get_error(tls, result);
  ERR_clear_error();
  errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : EIO;
  return -1;
}
