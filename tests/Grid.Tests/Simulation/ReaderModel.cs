namespace Grid.Tests.Simulation;

/// <summary>The changes of one term that have taken effect before their commit, and that no read at a replica may miss.</summary>
/// <param name="primary">The silo of the term's primary.</param>
internal sealed class ReaderModel(SimSilo primary)
{
    private readonly List<(string Keyspace, Func<bool> IsUndecided)> _undecided = [];
    private readonly Dictionary<string, long> _decided = [];

    public SimSilo Primary => primary;

    /// <summary>The last offset that a caller or a transaction has observed or been ordered after.</summary>
    public long Visible { get; private set; }

    /// <summary>The offset that a read of a keyspace needs. No offset is enough while a transaction has not logged its changes.</summary>
    public IEnumerable<(string Keyspace, long Offset)> Hidden => _decided
        .Select(static decided => (decided.Key, decided.Value))
        .Concat(_undecided.Select(static undecided => (undecided.Keyspace, long.MaxValue)));

    public void Reveal(long offset) => Visible = Math.Max(Visible, offset);

    /// <summary>Records that a transaction's changes to a keyspace may take effect before they are logged.</summary>
    public void Hide(string keyspace, Func<bool> isUndecided) => _undecided.Add((keyspace, isUndecided));

    /// <summary>Records the end of the log for the transactions that have been decided, or have started over.</summary>
    public void Update(long logEnd)
    {
        for (int i = _undecided.Count - 1; i >= 0; i--)
        {
            if (_undecided[i].IsUndecided())
                continue;
            _decided[_undecided[i].Keyspace] = logEnd;
            _undecided.RemoveAt(i);
        }
    }
}
