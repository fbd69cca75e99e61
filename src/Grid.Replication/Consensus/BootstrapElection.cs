namespace Grid.Replication.Consensus;

/// <summary>A silo's part in a <see cref="BootstrapElection"/>, as sent in its handshake.</summary>
/// <param name="IsCandidate">Whether the silo may bootstrap at the end of its current round.</param>
/// <param name="Contacts">The addresses from which it has recently received a handshake.</param>
internal sealed record ElectionState(bool IsCandidate, string[]? Contacts)
{
    /// <summary>The state of a silo that takes no part.</summary>
    public static ElectionState None { get; } = new(false, []);
}

/// <summary>Elects the one silo that bootstraps a cluster whose silos know only a DNS name. Reads no clock; thread-safe.</summary>
/// <remarks>
/// <para>
/// A silo becomes a candidate before a round of handshakes, and wins if no silo in that round is a candidate or knows a silo that was not
/// asked. Of two candidates that ask each other or a common silo, at least one therefore sees the other, however they are scheduled.
/// </para>
/// <para>
/// Only a silo that the name lists can be a candidate. Of two such answers, however stale, the newer one has both silos. The settling time
/// covers answers that omit silos, and lets a running cluster contact this silo first.
/// </para>
/// </remarks>
/// <param name="own">This silo's address.</param>
/// <param name="expectedSilos">The number of silos that the new cluster waits for.</param>
internal sealed class BootstrapElection(string own, int expectedSilos)
{
    /// <summary>How long a candidate must be unopposed.</summary>
    public const long SettleMs = 3000;

    /// <summary>The same while fewer silos than expected respond. The others may start only after this one.</summary>
    public const long IncompleteSettleMs = 15_000;

    /// <summary>How long a silo that the name does not list is awaited after its last handshake.</summary>
    public const long ContactLifetimeMs = 30_000;

    private const int MaxContacts = 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, long> _heardAtMs = [];
    private string[] _referred = [];
    private string[] _asked = [];
    private bool _isCandidate;
    private bool _isOutranked;
    private long _roundAtMs;
    private long? _unopposedSinceMs;

    /// <summary>The reason why the last round was not won.</summary>
    public string Obstacle { get; private set; } = "";

    public ElectionState State
    {
        get
        {
            lock (_lock)
                return new ElectionState(_isCandidate, [.. _heardAtMs.Keys]);
        }
    }

    /// <summary>Records a handshake. Call this before responding to it.</summary>
    public void OnContact(string silo, long nowMs)
    {
        lock (_lock)
        {
            if (_heardAtMs.Count < MaxContacts || _heardAtMs.ContainsKey(silo))
                _heardAtMs[silo] = nowMs;
        }
    }

    /// <summary>Begins a round with the current addresses of the name, and returns the silos to ask.</summary>
    public string[] BeginRound(IReadOnlyCollection<string> listed, long nowMs)
    {
        lock (_lock)
        {
            foreach (string expired in _heardAtMs.Keys.Where(silo => nowMs - _heardAtMs[silo] > ContactLifetimeMs).ToArray())
                _heardAtMs.Remove(expired);

            // An answer can omit this silo again, which must not restart its settling time for ever.
            _isCandidate = !_isOutranked && (_isCandidate || listed.Contains(own));
            _roundAtMs = nowMs;
            return _asked = [.. listed.Union(_heardAtMs.Keys).Union(_referred).Where(silo => silo != own)];
        }
    }

    /// <summary>Ends a round in which no silo knew a cluster, and returns whether this silo must bootstrap it.</summary>
    /// <param name="responses">The states of the silos that responded.</param>
    /// <param name="vacant">The addresses that certainly have no silo of this cluster.</param>
    /// <param name="hasLookupFailed">Whether this round's DNS lookup has failed.</param>
    public bool EndRound(
        IReadOnlyDictionary<string, ElectionState> responses, IReadOnlyCollection<string> vacant, bool hasLookupFailed = false)
    {
        lock (_lock)
        {
            string[] rivals = [.. responses.Where(static silo => silo.Value.IsCandidate).Select(static silo => silo.Key)];
            _isOutranked = rivals.Any(rival => string.CompareOrdinal(rival, own) < 0);
            _referred = [.. responses.Values.SelectMany(static silo => silo.Contacts ?? []).Except([own]).Take(MaxContacts)];
            string? silent = _asked.Union(_referred).Except(responses.Keys).Except(vacant).FirstOrDefault();
            if (FindOpposition(rivals.FirstOrDefault(), silent) is { } opposition)
            {
                _unopposedSinceMs = null;
                Obstacle = opposition;
                return false;
            }

            // Such a round proves nothing, but an unreliable name server must not restart the settling time for ever.
            if (hasLookupFailed)
            {
                Obstacle = "the name may list the silos of a running cluster";
                return false;
            }

            _unopposedSinceMs ??= _roundAtMs;
            Obstacle = "this silo is waiting for further silos before it bootstraps one";
            return _roundAtMs - _unopposedSinceMs >= (responses.Count + 1 >= expectedSilos ? SettleMs : IncompleteSettleMs);
        }
    }

    private string? FindOpposition(string? rival, string? silent)
    {
        if (silent is not null)
        {
            return $"{silent} does not respond, and may belong to a running cluster that a network policy hides. If it is gone or runs " +
                "no silo, remove its address from the name";
        }

        if (rival is not null)
            return $"silo {rival} is about to bootstrap it";
        return _isCandidate
            ? null
            : $"no silo of this cluster runs at the addresses of the seed's name, and this silo, {own}, is not one of them. Start the " +
                "seed, or check Silo:ClusterId. A headless Kubernetes service needs publishNotReadyAddresses";
    }
}
