using Grid.Replication.Transactions;

namespace Grid.Tests.Simulation;

/// <summary>The changes of one term that have taken effect before their commit, and that no read at a replica may miss.</summary>
/// <param name="primary">The silo of the term's primary.</param>
internal sealed class ReaderModel(SimSilo primary)
{
    private readonly List<(string Keyspace, CrossShardCall Call, long Round)> _validating = [];
    private readonly Dictionary<string, long> _hidden = [];

    public SimSilo Primary => primary;

    /// <summary>The last offset that a caller or a transaction has observed or been ordered after.</summary>
    public long Visible { get; private set; }

    /// <summary>The offset that a read of a keyspace needs. No offset is enough while a validated call has not logged its changes.</summary>
    public IEnumerable<(string Keyspace, long Offset)> Hidden => _hidden
        .Select(static ended => (ended.Key, ended.Value))
        .Concat(_validating.Select(static running => (running.Keyspace, long.MaxValue)));

    public void Reveal(long offset) => Visible = Math.Max(Visible, offset);

    /// <summary>Records that a call's changes to a keyspace may take effect before they are logged.</summary>
    public void Hide(string keyspace, CrossShardCall call) => _validating.Add((keyspace, call, call.Peers.Round));

    /// <summary>Records the end of the log for the calls that have been decided, or have started over.</summary>
    public void Update(RunningCalls calls, long logEnd)
    {
        for (int i = _validating.Count - 1; i >= 0; i--)
        {
            (string keyspace, CrossShardCall call, long round) = _validating[i];
            if (calls.Find(call.Id) == call && call.IsPinned && call.Peers.Round == round)
                continue;
            _hidden[keyspace] = logEnd;
            _validating.RemoveAt(i);
        }
    }
}
