// The parts of load.c's frames: protobuf fields, idempotency keys and the text of posts.

static uint64_t varint(const uint8_t **at, const uint8_t *end) {
  uint64_t value = 0;
  for (int shift = 0; *at < end && shift < 64; shift += 7) {
    uint8_t byte = *(*at)++;
    value |= (uint64_t)(byte & 127) << shift;
    if (byte < 128) break;
  }
  return value;
}

static uint8_t *put_varint(uint8_t *at, uint64_t value) {
  for (; value > 127; value >>= 7) *at++ = value | 128;
  *at++ = value;
  return at;
}

static uint8_t *put_field(uint8_t *at, int field, const void *bytes, size_t size) {
  at = put_varint(put_varint(at, field << 3 | 2), size);
  memcpy(at, bytes, size);
  return at + size;
}

// A UUIDv7 (RFC 9562) of its own.
static int put_key(char *key) {
  static uint64_t serial, chance;
  struct timespec t;
  if (!chance && getrandom(&chance, sizeof chance, 0) < 0) die("getrandom");
  clock_gettime(CLOCK_REALTIME, &t);
  uint64_t ms = t.tv_sec * 1000ull + t.tv_nsec / 1000000;
  serial++;
  return sprintf(key, "%08x-%04x-7%03x-8%03x-%012llx", (uint32_t)(ms >> 16), (uint32_t)(ms & 0xffff),
                 (uint32_t)(serial >> 24 & 0xfff), (uint32_t)(serial >> 12 & 0xfff),
                 (unsigned long long)(serial & 0xfff) << 36 | (chance & 0xfffffffffull));
}

// A linear congruential generator. Only its upper bits are random enough to be returned.
static uint32_t next_random(uint64_t *state) {
  *state = *state * 6364136223846793005ull + 1;
  return *state >> 32;
}

// Writes TEXT_BYTES: the post's time, then words of 2 to 9 letters from a vocabulary of about 65,000. Each power of two
// of ranks is equally likely, which approximates Zipf's law. Rarer words are longer.
static void put_text(char *text, uint64_t due) {
  uint64_t state = due;
  int at = sprintf(text, "^t%016llxz", (unsigned long long)due);
  for (;;) {
    int power = next_random(&state) >> 28, letters = 2 + power / 2;
    uint64_t word = (1 << power) + next_random(&state) % (1 << power);
    if (at + 1 + letters > TEXT_BYTES) break;
    text[at++] = ' ';
    while (letters--) text[at++] = 'a' + next_random(&word) % 26;
  }
  memset(text + at, '.', TEXT_BYTES - at);
}
