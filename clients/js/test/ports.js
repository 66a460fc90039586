// Ports for servers that restart, or whose address must be known before they start.

import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

/** Above the ports of `dhlrs-broker-testkit`, and below those that the system assigns. */
const [PORT_MIN, PORT_MAX] = [30_000, 32_767];
const TRIES_MAX = 100;

/**
 * Returns a free TCP port of loopback. No other test gets it while this process runs.
 * A UDP socket with the same number holds the reservation, as in the tests of the Python client.
 */
export async function freePort() {
  for (let tries = 1; ; tries++) {
    const port = randomInt(PORT_MIN, PORT_MAX + 1);
    const reservation = createSocket("udp4").unref();
    try {
      await once(reservation.bind(port, "127.0.0.1"), "listening");
      const probe = createServer().listen(port, "127.0.0.1");
      await once(probe, "listening");
      await once(probe.close(), "close");
      return port;
    } catch (error) {
      reservation.close();
      if (tries === TRIES_MAX) throw error;
    }
  }
}
