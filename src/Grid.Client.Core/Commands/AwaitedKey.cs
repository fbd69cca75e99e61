using System.Text;
using Grid.Client.Feeds;
using Grid.Client.Keyspaces;

namespace Grid.Client.Commands;

/// <summary>The callers that wait for one key, and the watch that wakes them.</summary>
/// <param name="calls">The key's keyspace.</param>
/// <param name="key">The key.</param>
/// <param name="sharedLock">Guards all keys of the client.</param>
/// <param name="onVacant">Runs under the lock whenever the last caller has left.</param>
internal sealed class AwaitedKey(KeyspaceCalls calls, byte[] key, Lock sharedLock, Action onVacant)
{
    private readonly Dictionary<string, WaitLine> _lines = [];

    /// <summary>The same lines, by what they take from the key.</summary>
    private readonly Dictionary<string, RivalLines> _rivals = [];
    private KeyWatch? _watch;

    /// <summary>Whether the last attempt found nothing and no change has been seen since. It is only a hint.</summary>
    public bool IsIdle { get; set; }

    /// <summary>Returns whether a caller in the ticket's line has shown that the same request has to wait. The caller holds the lock.</summary>
    public bool HasSameRequest(WaitTicket ticket) =>
        _lines.GetValueOrDefault(ticket.Line) is { Callers.First.Value.IgnoresError: false } line && line.HasRequest(ticket.Request);

    /// <summary>Appends a caller to its line. The caller holds the lock.</summary>
    public WaitPlace Join(WaitTicket ticket)
    {
        _watch ??= calls.Feeds.Keys.Start(calls.Name, key, Wake);
        if (!_lines.TryGetValue(ticket.Line, out WaitLine? line))
            _lines[ticket.Line] = line = OpenLine(ticket);

        // The key may have changed since the caller's last attempt.
        if (line.Callers.Count == 0 || ticket.Line.Length == 0)
            ticket.Wake();
        return new WaitPlace(this, line, line.Add(ticket));
    }

    /// <param name="place">The caller's place.</param>
    /// <param name="hasChangedKey">Whether the caller is known to have taken an element of this key.</param>
    public void Leave(WaitPlace place, bool hasChangedKey)
    {
        (LinkedList<WaitTicket> callers, LinkedListNode<WaitTicket> node) = (place.Line.Callers, place.Node);
        lock (sharedLock)
        {
            bool wasFirst = callers.First == node;
            if (wasFirst && node.Value.Line.Length > 0)
                node.Next?.Value.Wake();
            place.Line.Remove(node);
            if (wasFirst)
                place.Line.Rivals.OnLeft(place.Line);
            if (callers.Count > 0)
                return;
            _lines.Remove(node.Value.Line);
            if (place.Line.Rivals.IsEmpty)
                _rivals.Remove(place.Line.Rivals.Name);
            if (_lines.Count == 0)
                onVacant();
        }

        place.Line.OnClosed(hasChangedKey);
    }

    /// <summary>Ends the watch unless a caller has returned. The caller holds the lock, and must not add waiters to a closed key.</summary>
    public bool TryClose()
    {
        if (_lines.Count > 0)
            return false;
        _watch?.Dispose();
        return true;
    }

    private WaitLine OpenLine(WaitTicket ticket)
    {
        // Only the shard can report that no element is left, so a line that does not ask it has no rivals.
        string name = ticket.Source is { } source ? $"source {Encoding.Latin1.GetString(source)}" : $"line {ticket.Line}";
        if (!_rivals.TryGetValue(name, out RivalLines? rivals))
            _rivals[name] = rivals = new RivalLines(name, calls.Dispatcher.WaitTime, sharedLock);
        WaitLine line = new(calls, key, sharedLock, rivals);
        rivals.Add(line);
        return line;
    }

    private void Wake(bool hasChanged)
    {
        if (hasChanged)
            IsIdle = false;
        lock (sharedLock)
        {
            foreach (RivalLines rivals in _rivals.Values)
            {
                // After a gap in the watch, the shard may have lost the place of every line.
                if (hasChanged)
                    rivals.OnChanged();
                else
                    rivals.WakeEachLine();
            }

            // These callers take nothing, so they do not compete.
            for (LinkedListNode<WaitTicket>? place = _lines.GetValueOrDefault("")?.Callers.First; place is not null; place = place.Next)
                place.Value.Wake();
        }
    }
}

/// <summary>A caller's place in the line of one of its keys.</summary>
internal readonly record struct WaitPlace(AwaitedKey Key, WaitLine Line, LinkedListNode<WaitTicket> Node);
