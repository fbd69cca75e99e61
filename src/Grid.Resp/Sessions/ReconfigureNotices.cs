using Grid.Resp.Hosting;

namespace Grid.Resp.Sessions;

/// <summary>Makes the Sentinel clients of StackExchange.Redis select their primary again after a silo is gone. Not thread-safe.</summary>
/// <remarks>
/// Every silo is a primary to that library. It selects one, and repeats the selection only when a connection fails or is restored. It
/// drops that request while a selection is in progress, which can still choose the dead silo or time out on the others. Version 2 also
/// ignores <c>+switch-master</c> for an address that it knows. A message on its configuration channel starts another selection, but can be
/// dropped in the same way, so it is repeated.
/// </remarks>
internal sealed class ReconfigureNotices(RespServer server)
{
    private static readonly int[] SecondsAfterLoss = [2, 4, 8, 16, 32, 64, 128];

    private Topology _topology = server.Cluster.Topology;
    private long _lostAt;
    private int _sent = SecondsAfterLoss.Length;

    /// <summary>The configuration channel. A client subscribes to it with its channel prefix, but recognizes it only without.</summary>
    public static ReadOnlySpan<byte> Channel => "__Booksleeve_MasterChanged"u8;

    /// <summary>An array or a push with the message, without its first byte.</summary>
    private static ReadOnlySpan<byte> Message => "3\r\n$7\r\nmessage\r\n$26\r\n__Booksleeve_MasterChanged\r\n$1\r\n*\r\n"u8;

    /// <summary>Sends the notice that is due, if any. Call this periodically.</summary>
    public void Update(Topology topology)
    {
        if (topology != _topology && HasLostSilo(topology))
        {
            _lostAt = server.Time.GetTimestamp();
            _sent = 0;
        }

        _topology = topology;
        if (_sent == SecondsAfterLoss.Length || server.Time.GetElapsedTime(_lostAt).TotalSeconds < SecondsAfterLoss[_sent])
            return;
        _sent++;
        foreach (RespSession session in server.Clients.All.Where(static session => ExpectsNotices(session.State)))
            session.Replies.Append([(byte)(session.State.IsResp3 ? '>' : '*'), .. Message], isMessage: true);
    }

    /// <summary>With RESP3, the library does not subscribe, but handles the message on its only connection.</summary>
    private static bool ExpectsNotices(ClientState state) => state.Role == PortRole.Standalone
        && (state.Subscriptions is { WantsReconfigureNotices: true }
            || (state.IsResp3 && state.LibraryName.StartsWith("SE.Redis", StringComparison.Ordinal)));

    /// <summary>A client can have selected any silo, not only the one that the Sentinels name.</summary>
    private bool HasLostSilo(Topology next) => _topology.Nodes.Any(static node => node.SentinelPort != 0)
        && _topology.Nodes.ExceptBy(next.Nodes.Select(static node => node.Silo), static node => node.Silo).Any();
}
