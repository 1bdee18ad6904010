import { Hash, Lock, Users } from "lucide";
import { Avatar } from "../messages/Avatar";
import type { Conversation } from "../state/conversations";
import { Icon } from "../ui/Icon";

export function ConversationIcon({ of: { info, others }, size = 20 }: { of: Conversation; size?: number }) {
  if (info?.is_im) return <Avatar id={others[0] ?? ""} size={size} withPresence />;
  return (
    <span class="conversation-icon" style={{ width: `${size}px` }}>
      <Icon of={info?.is_mpim ? Users : info?.is_private ? Lock : Hash} size={size - 4} />
    </span>
  );
}
