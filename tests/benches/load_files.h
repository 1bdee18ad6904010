// Reads load.c's files of first frames and of channels.

static char *line_of(FILE *file) {
  char *line = 0;
  size_t room = 0;
  ssize_t size = getline(&line, &room, file);
  if (size <= 0) return 0;
  line[strcspn(line, "\n")] = 0;
  return line;
}

static FILE *file_of(const char *path) {
  FILE *file = fopen(path, "r");
  if (!file) die(path);
  return file;
}

static void read_hellos(const char *path) {
  if ((plain = !strcmp(path, "-"))) return;
  FILE *file = file_of(path);
  hellos = calloc(count, sizeof *hellos);
  for (char *line; hello_count < count && (line = line_of(file)); hello_count++) {
    Blob *hello = &hellos[hello_count];
    hello->bytes = malloc(hello->size = strlen(line) / 2);
    for (size_t i = 0; i < hello->size; i++) sscanf(line + 2 * i, "%2hhx", &hello->bytes[i]);
    free(line);
  }
  fclose(file);
  if (!hello_count) die("no hellos");
}

static void read_channels(const char *path) {
  FILE *file = file_of(path);
  for (int i = 0; i < count; i++) {
    char *line = line_of(file);
    if (!line) die("fewer lines of channels than connections");
    conns[i].due = calloc(window, sizeof(uint64_t));
    for (char *word = strtok(line, " "); word; word = strtok(0, " ")) {
      conns[i].channels = realloc(conns[i].channels, (conns[i].channel_count + 1) * sizeof(char *));
      conns[i].channels[conns[i].channel_count++] = word;
    }
  }
  fclose(file);
}
