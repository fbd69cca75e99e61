using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Formats.Commands;
using Grid.Formats.Operations;

namespace Grid.Client.Commands;

/// <summary>This client's callers that compete for the elements of one key, oldest first.</summary>
/// <remarks>The key's shard keeps their place among the callers of other clients. The lock guards <see cref="Callers"/>.</remarks>
internal sealed class WaitLine(KeyspaceCalls calls, byte[] key, Lock sharedLock, RivalLines rivals)
{
    /// <summary>A shard that reports an error has no order to keep.</summary>
    private static readonly ResultReader<Turn> TurnReader = static (_, in result) =>
        result.Value is [(byte)RespType.Integer, byte digit, ..] ? (Turn)(digit - '0') : Turn.Now;

    private readonly long _owner = Random.Shared.NextInt64();

    /// <summary>The number of callers with each <see cref="KeyWait.Request"/>.</summary>
    private readonly Dictionary<ulong, int> _requests = [];

    /// <summary>What the callers take from the key, while the shard may have a place for them. Otherwise null.</summary>
    private byte[]? _listedSource;

    /// <summary>Whether the shard drops the place by itself when the key changes.</summary>
    private bool _endsWithChange;
    private volatile bool _hasBacklog;

    public LinkedList<WaitTicket> Callers { get; } = new();

    /// <summary>The oldest caller. The line must not be empty.</summary>
    public WaitTicket First => Callers.First!.Value;

    public RivalLines Rivals => rivals;

    /// <summary>The caller holds the lock.</summary>
    public bool HasRequest(ulong request) => _requests.ContainsKey(request);

    /// <summary>The caller holds the lock.</summary>
    public LinkedListNode<WaitTicket> Add(WaitTicket ticket)
    {
        _requests[ticket.Request] = _requests.GetValueOrDefault(ticket.Request) + 1;
        return Callers.AddLast(ticket);
    }

    /// <summary>The caller holds the lock.</summary>
    public void Remove(LinkedListNode<WaitTicket> node)
    {
        if (--_requests[node.Value.Request] == 0)
            _requests.Remove(node.Value.Request);
        Callers.Remove(node);
    }

    /// <summary>Returns whether it is a caller's turn to make an attempt. Takes the lock.</summary>
    public async Task<Turn> AskAsync(WaitTicket ticket, byte[] source, bool checksShard)
    {
        if (_hasBacklog && !checksShard)
            return Turn.Backlog;
        long changes;
        lock (sharedLock)
            changes = rivals.Changes;
        (long other, int callers) = Describe(source, except: ticket);
        Turn turn = await SendAsync(source, ticket.SinceTicks, other, callers, ticket).ConfigureAwait(false);
        lock (sharedLock)
        {
            _hasBacklog = turn == Turn.Backlog;
            (_listedSource, _endsWithChange) = (_hasBacklog ? null : source, turn == Turn.Now && other == 0);
            if (turn == Turn.Empty)
                rivals.OnExhausted(changes);
        }

        return turn;
    }

    /// <summary>Regains the place after an attempt has found nothing. Takes the lock.</summary>
    public void OnEmpty(byte[] source)
    {
        _hasBacklog = false;
        (long oldest, int callers) = Describe(source, except: null);
        Report(source, oldest, callers);
    }

    /// <summary>Gives up the place after the last caller has left. The caller must not hold the lock.</summary>
    /// <param name="hasChangedKey">Whether that caller is known to have taken an element of this key.</param>
    public void OnClosed(bool hasChangedKey)
    {
        if (_listedSource is { } source && !(hasChangedKey && _endsWithChange))
            Report(source, oldest: 0, callers: 0);
    }

    private (long Oldest, int Callers) Describe(byte[] source, WaitTicket? except)
    {
        lock (sharedLock)
        {
            (_listedSource, _endsWithChange) = (source, false);
            return (Callers.FirstOrDefault(caller => caller != except)?.SinceTicks ?? 0, Callers.Count);
        }
    }

    /// <summary>If a report is lost, the shard drops the place after a grace period, or the next question restores it.</summary>
    private void Report(byte[] source, long oldest, int callers)
    {
        _ = IgnoreFailureAsync(SendAsync(source, asker: 0, oldest, callers, recipient: null));

        static async Task IgnoreFailureAsync(Task report) => await report.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<Turn> SendAsync(byte[] source, long asker, long other, int callers, IRecipient? recipient)
    {
        return await Start().ConfigureAwait(false);

        ValueTask<Turn> Start()
        {
            using CommandBuilder command = CommandBuilder.Start("GRID.TURN"u8).Add(key).Add(source)
                .Add(_owner).Add(asker).Add(other).Add(callers);
            Operation read = new() { Kind = OperationKind.ReadCommand, Value = command.Written };
            return calls.Command(key, read, TurnReader, null, new() { ReadMode = ReadMode.Linearizable }, default, recipient: recipient);
        }
    }
}
