// Starts web-push-testing on a free loopback port. The package's own launcher listens on all interfaces.

const { PushApiModel } = require("web-push-testing/src/PushApiModel.js");
const TestingServer = require("web-push-testing/src/server.js");

const model = new PushApiModel();
const server = new TestingServer(model, 0);
server.setRequestHandlers();
const listener = server._app.listen(0, "127.0.0.1", () => {
  const { port } = listener.address();
  model.notifyUrl = `http://127.0.0.1:${port}/notify/`;
  process.stdout.write(`${port}\n`);
});
