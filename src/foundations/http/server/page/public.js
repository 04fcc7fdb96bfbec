/* The page on which anybody can judge a broker before lending it a machine. */
import { facts, follow, html, load, panel, render, soft } from "./dom.js";
import { amount, money, significant, whole } from "./format.js";

const fee = (terms) => `${terms.fee_ppm / 1e4} %`;
const text = (...content) => html("p", {}, content);
const command = (line) => html("pre", { class: "command" }, html("code", {}, line));

function terms(broker) {
  if (broker.price === "0") return panel("Terms", text("This broker does not pay for work."));
  return facts("tiles", [
    ["Price", money(broker.price, broker.currency), `per TFLOPS-hour${broker.price_moves ? ", follows demand" : ""}`],
    ["Fee", fee(broker), "of what you earn"],
    ["Escrow", broker.escrow_days && `${broker.escrow_days} days`, "at most, until pay is released"],
    ["Paid by", "The operator", broker.pays_on_chain ? "directly, or on a blockchain" : "directly"],
  ]);
}

const announced = ({ next }) => next && panel("New terms", text(
  `From ${new Date(1000 * next.from_unix_s).toISOString().slice(0, 16).replace("T", " ")} UTC, the price is `,
  `${money(next.price, next.currency)} per TFLOPS-hour, and the fee is ${fee(next)}.`));

function models({ models: rows, days, currency }) {
  const title = `Pay in the last ${days} days`;
  if (rows.length === 0) return panel(title, text("No work was paid in this time."));
  const number = (tag, ...content) => html(tag, { class: "number" }, content);
  return panel(title,
    html("table", {},
      html("thead", {}, html("tr", {}, html("th", {}, "Device"), number("th", "Paid hours"), number("th", "Mean pay per hour"))),
      html("tbody", {}, rows.map(({ model, hours, pay_per_hour: pay }) => html("tr", {},
        html("td", { class: "model" }, model || soft("Other devices")),
        number("td", hours < 100 ? significant(hours, 2) : whole(Math.round(hours))), number("td", amount(pay)))))),
    text(soft(`Pay is in ${currency}, after the fee. Hours without work earn nothing. Devices report their own names.`)));
}

function joining({ broker_key: key, address, closed, contact }) {
  /* A broker that listens on all addresses is reached under the name by which this page was. */
  const line = `broker ${key} at ${address.replace(/\/\/(0\.0\.0\.0|\*|\[::\])?:/, () => `//${location.hostname}:`)}`;
  return panel("How to join",
    text("Install Gradmill, and let it estimate what your machine would earn here:"),
    command(`gradmill price --join "${line}"`),
    closed ? text("This broker admits only members. Ask its operator for an invitation, which is the command that lends your machine.") : [
      text("Then lend the machine whenever you are away from it:"),
      command(`gradmill service install --join "${line}"`),
      text(soft("On Windows you can instead paste that command into the window that opens when you start gradmill.exe."))],
    contact && text("Contact: ", html("strong", {}, contact)));
}

follow("broker", async () => {
  const broker = await load("v1/public");
  return () => render(document.getElementById("view"), html("div", { class: "page" },
    html("h1", {}, "Lend your GPU to this broker"), terms(broker), announced(broker), models(broker), joining(broker)));
});
