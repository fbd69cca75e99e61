using Grid.Client.Topics;
using Grid.Commands.Transactions;
using Grid.Resp.Hosting;
using Grid.Security.Users;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>What a script needs to know about topics when it calls PUBLISH. It does not send anything.</summary>
internal sealed class ScriptTopics(IRespHost host)
{
    /// <summary>Returns whether a principal may publish to a channel, and audits a denial.</summary>
    public bool MayPublish(ulong principal, byte[] channel)
    {
        KnownUser? user = host.Users.Find(principal);
        if (principal == 0 || user?.OnTopic(channel).HasFlag(GridPermissions.Write) == true)
            return true;
        host.Audit.Denied(user?.Name ?? "(unknown)", $"publish to topic '{CommandException.Quote(channel)}'");
        return false;
    }

    /// <inheritdoc cref="IClusterTopics.CountKnownReceivers"/>
    public int CountReceivers(byte[] channel, bool isSharded) => host.Topics.CountKnownReceivers(channel, isSharded);
}
