namespace Grid.Replication.Primary;

/// <summary>
/// Tracks whether a silo is in contact with a majority. For each peer it stores the send time of the latest answered request, because a
/// delayed response proves nothing about the present.
/// </summary>
/// <remarks>
/// Thread-safe. Holds only the silos that were alive at the last <see cref="MajorityAtMs"/> and those that responded since.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class SiloContacts
{
    private readonly Dictionary<string, long> _answered = new(StringComparer.Ordinal);
    private readonly Lock _lock = new();

    /// <summary>Records a response from another silo.</summary>
    /// <param name="silo">The silo.</param>
    /// <param name="askedAtMs">The time when the request was sent, in milliseconds on a monotonic clock.</param>
    public void OnAnswer(string silo, long askedAtMs)
    {
        lock (_lock)
        {
            if (!_answered.TryGetValue(silo, out long before) || before < askedAtMs)
                _answered[silo] = askedAtMs;
        }
    }

    /// <summary>
    /// Returns the latest time since which more than half of the silos, including <paramref name="own"/>, have responded. Exactly half is
    /// not enough, because the other half could consider itself the cluster.
    /// </summary>
    /// <param name="alive">The live silos, including this one.</param>
    /// <param name="own">This silo.</param>
    /// <param name="nowMs">The current time on the same clock. It is the result if no other silo is needed.</param>
    /// <returns>The time, which is far in the past if too few silos have ever responded.</returns>
    public long MajorityAtMs(IReadOnlyCollection<string> alive, string own, long nowMs)
    {
        ArgumentNullException.ThrowIfNull(alive);
        int others = alive.Count / 2;
        if (others == 0)
            return nowMs;
        Span<long> times = alive.Count <= 64 ? stackalloc long[alive.Count] : new long[alive.Count];
        times.Fill(long.MinValue / 2);
        int count = 0;
        lock (_lock)
        {
            foreach (string silo in alive)
            {
                if (silo != own && _answered.TryGetValue(silo, out long asked))
                    times[count++] = asked;
            }

            if (_answered.Count > 2 * alive.Count)
                Forget(alive);
        }

        times.Sort();
        return times[^others];
    }

    private void Forget(IReadOnlyCollection<string> alive)
    {
        foreach (string gone in _answered.Keys.Except(alive).ToArray())
            _answered.Remove(gone);
    }
}
