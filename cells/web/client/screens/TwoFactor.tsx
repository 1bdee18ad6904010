// Setting up and managing two-factor sign-in.

import { Download } from "lucide";
import { useState } from "preact/hooks";
import { web } from "../state/http";
import { Button, Field, Form } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { midSentence, t, tn, tx } from "../ui/i18n";
import { useLoaded } from "../ui/states";
import { CodeField, CurrentPassword, toHalfWidth, useAccount } from "./accountFields";

export interface Offer {
  secret: string;
  url: string;
}

/** It is dark on light in both themes, because some scanners read nothing else. */
function QrCode({ text }: { text: string }) {
  const { value, placeholder } = useLoaded(async () => (await import("uqr")).encode(text, { border: 4 }), [text]);
  if (!value) return placeholder;
  const path = value.data.flatMap((row, y) => row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : ""))).join("");
  return (
    <svg class="qr-code" role="img" aria-label={t("Picture to scan")} viewBox={`0 0 ${value.size} ${value.size}`}>
      <path d={path} />
    </svg>
  );
}

export function Enrolment({ offer, onCode }: { offer: Offer; onCode(values: object): Promise<unknown> }) {
  return (
    <Form submit={t("Turn on")} onSubmit={onCode}>
      <div class="enrolment">
        <QrCode text={offer.url} />
        <p>
          {tx("Scan this with an authenticator app, {link} on this device, or enter this key:{secret}", {
            link: <a href={offer.url}>{t("open the app")}</a>,
            secret: <code>{offer.secret.replace(/.{4}(?!$)/g, "$& ")}</code>,
          })}
        </p>
      </div>
      <Field
        label={t("One-time code")}
        name="code"
        required
        inputMode="numeric"
        autocomplete="one-time-code"
        onChange={toHalfWidth}
        hint={t("The six digits that the app shows. Your other devices will be signed out.")}
      />
    </Form>
  );
}

export function RecoveryCodes({ codes, onDone }: { codes: string[]; onDone(): void }) {
  const file = `data:text/plain,${encodeURIComponent(`${codes.join("\n")}\n`)}`;
  return (
    <div class="form">
      <p class="callout">
        {t("If you lose your device, each of these recovery codes works once. They are shown only now.")}
      </p>
      <ul class="recovery-codes" aria-label={t("Recovery codes")}>
        {codes.map((code) => (
          <li key={code}>{code}</li>
        ))}
      </ul>
      <div class="button-row">
        <a class="button" href={file} download="waggle-recovery-codes.txt">
          <Icon of={Download} size={16} /> {t("Download")}
        </a>
        <Button look="primary" onClick={onDone}>
          {t("I have saved them")}
        </Button>
      </div>
    </div>
  );
}

const CHANGES = {
  "recovery-codes": t("Get new recovery codes"),
  setup: t("Move to another app"),
  disable: t("Turn off"),
};

export function TwoFactorSettings() {
  type Step = Partial<Offer> & { recovery_codes?: string[]; change?: [route: string, label: string] };
  const { value, placeholder, reload } = useAccount();
  const [{ secret, url = "", recovery_codes, change }, setStep] = useState<Step>({});
  const send = (route: string) => (values: object) =>
    web<Step>(`two-factor/${route}`, values).then(setStep).then(reload);
  if (recovery_codes) return <RecoveryCodes codes={recovery_codes} onDone={() => setStep({})} />;
  if (secret) return <Enrolment offer={{ secret, url }} onCode={send("enable")} />;
  if (!value) return placeholder;
  if (!value.two_factor) {
    return (
      <Form submit={t("Set up two-factor sign-in")} onSubmit={send("setup")}>
        <p>{t("With two-factor sign-in, every sign-in also needs a code from an authenticator app on your phone.")}</p>
        <CurrentPassword />
      </Form>
    );
  }
  return (
    <div class="form">
      <p>
        <strong>{t("Two-factor sign-in is on.")}</strong>{" "}
        {tn(
          "You have {count} recovery code left.",
          "You have {count} recovery codes left.",
          value.recovery_codes_left ?? 0,
        )}
        {value.two_factor_required && ` ${t("This workspace requires it.")}`}
      </p>
      <div class="button-row">
        {Object.entries(CHANGES)
          .filter(([route]) => route !== "disable" || !value.two_factor_required)
          .map((entry) => (
            <Button key={entry[0]} aria-pressed={entry[0] === change?.[0]} onClick={() => setStep({ change: entry })}>
              {entry[1]}
            </Button>
          ))}
      </div>
      {change && (
        <Form key={change[0]} submit={t("Confirm")} onSubmit={send(change[0])}>
          <p>{t("To {change}, enter a current code.", { change: midSentence(change[1]) })}</p>
          <CodeField />
        </Form>
      )}
    </div>
  );
}
