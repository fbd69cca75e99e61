namespace Grid.Replication.Primary.Caches;

/// <summary>The clients that get no cache lease for a while because they have delayed a write. Each repetition doubles the time.</summary>
internal sealed class HolderBars
{
    private const int MaxClients = 1024;
    private const int MaxDoublings = 4;

    /// <summary>A client is forgotten after this many times the first bar without another one.</summary>
    private const int MemoryFactor = 30;

    private readonly Dictionary<ulong, Bar> _bars = [];

    /// <summary>Bars a client, and returns for how long.</summary>
    public int Add(ulong client, int firstBarMs, long nowMs)
    {
        bool isRepeated = _bars.TryGetValue(client, out Bar last) && nowMs - last.UntilMs < (long)MemoryFactor * firstBarMs;
        if (!_bars.ContainsKey(client) && _bars.Count == MaxClients)
            _bars.Remove(_bars.MinBy(static pair => pair.Value.UntilMs).Key);
        int doublings = isRepeated ? Math.Min(last.Doublings + 1, MaxDoublings) : 0;
        int barMs = firstBarMs << doublings;
        _bars[client] = new Bar(nowMs + barMs, doublings);
        return barMs;
    }

    /// <summary>Returns how much longer a client is barred, or 0.</summary>
    public int RemainingMs(ulong client, long nowMs) => _bars.TryGetValue(client, out Bar bar) ? (int)Math.Max(bar.UntilMs - nowMs, 0) : 0;

    private readonly record struct Bar(long UntilMs, int Doublings);
}
