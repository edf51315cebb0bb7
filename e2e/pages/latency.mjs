// A proxy in front of the console that delays every response, so that a second click comes before the first result.
import { once } from "node:events";
import { createServer, request as forward } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const DELAY_MS = 150;

// `posts` counts the forms that have reached the broker. While `held` is a promise, their responses wait for it.
export async function withLatency({ url }) {
  const proxy = { posts: 0, held: null };
  const server = createServer((request, response) => {
    const { method, headers } = request;
    const upstream = forward(url + request.url, { method, headers, agent: false }, async (answer) => {
      if (method === "POST") {
        proxy.posts += 1;
        await proxy.held;
      }
      await sleep(DELAY_MS);
      answer.pipe(response.writeHead(answer.statusCode, answer.headers));
    });
    request.pipe(upstream.on("error", () => response.destroy()));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  proxy.url = `http://127.0.0.1:${server.address().port}`;
  return proxy;
}
