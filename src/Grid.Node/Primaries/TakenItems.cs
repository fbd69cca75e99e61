using Grid.Formats.Buffers;

namespace Grid.Node.Primaries;

/// <summary>
/// Queues synchronously sent items until they are reported to the state machine. Each report may send the link's next item, so a link that
/// is catching up could otherwise pack megabytes in one turn and block all requests. A turn therefore sends a limited number of items and
/// leaves the rest to the next turn.
/// </summary>
/// <remarks>Guarded by the copy's lock.</remarks>
internal sealed class TakenItems
{
    /// <summary>The items sent per turn, about 2 to 3 ms of work. Each holds 256 KiB of mutations or one larger mutation.</summary>
    public const int SentPerTurnMax = 4;

    private SmallList<(string Silo, long Attach)> _items;

    public bool IsEmpty => _items.Count == 0;

    /// <summary>Queues an item that was sent synchronously.</summary>
    public void Add(string silo, long attach) => _items.Add((silo, attach));

    /// <summary>Reports queued items, including those queued by the callback, up to the limit for one turn.</summary>
    /// <returns>True if items remain for another turn.</returns>
    public bool Announce<T>(T argument, Action<T, string, long> notify)
    {
        for (int sent = 0; sent < SentPerTurnMax && !IsEmpty;)
        {
            (string silo, long attach) = _items[0];
            _items.RemoveRange(0, 1);
            int before = _items.Count;
            notify(argument, silo, attach);
            sent += _items.Count - before;
        }

        return _items.Count > 0;
    }
}
