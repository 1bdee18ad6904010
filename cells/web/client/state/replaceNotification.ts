// Shows a notification in place of those with its tag, also in browsers that ignore tags, such as Safari.

export async function replaceNotification(
  registration: ServiceWorkerRegistration,
  title: string,
  options: NotificationOptions,
): Promise<void> {
  const earlier = (await registration.getNotifications().catch(() => [])).filter(({ tag }) => tag === options.tag);
  for (const one of earlier) one.close();
  const isRepeat = earlier.length > 0 && !options.requireInteraction;
  await registration.showNotification(title, isRepeat ? { ...options, silent: true } : options);
}
