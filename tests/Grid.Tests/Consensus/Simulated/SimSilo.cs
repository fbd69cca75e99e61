using Grid.Replication.Consensus;

namespace Grid.Tests.Consensus.Simulated;

/// <summary>A machine, with its address, its disk and its process.</summary>
internal sealed class SimSilo(RegisterWorld world, int index, bool isDiskless)
{
    private readonly List<VoterEntry> _disk = [];
    private Guid _id = world.Random.NextGuid();

    public string Address { get; } = $"10.0.0.{index}:1";

    public string Zone { get; } = index % 4 == 3 ? "" : $"z{index % 4}";

    /// <summary>Whether the silo has no data directory.</summary>
    public bool IsDiskless => isDiskless;

    /// <summary>The running process, or null while the silo is down.</summary>
    public SimProcess? Process { get; private set; }

    /// <summary>The time until which the silo is frozen.</summary>
    public long FrozenUntilMs { get; private set; }

    /// <summary>The silo's voter, whether or not it is running.</summary>
    public Voter Voter => new(_id, Address, Zone);

    /// <summary>The set in which the voter would vote if the process crashed now.</summary>
    public VoterSet? VotesIn => isDiskless ? Process?.VotesIn : _disk.OfType<InstallEntry>().LastOrDefault()?.Next.Set;

    public void Start()
    {
        RegisterVoter voter = new(_id);
        foreach (VoterEntry entry in _disk)
            voter.Apply(entry);

        // Occasionally compact the disk, as the real voter does when its file has grown.
        if (world.Random.Chance(0.3))
        {
            _disk.Clear();
            _disk.AddRange(voter.Memory);
        }

        Process = new SimProcess(world, this, voter);
        Process.Begin();
    }

    /// <summary>Ends the process. Unflushed entries may or may not reach the disk.</summary>
    /// <param name="forgets">Whether the disk is lost too.</param>
    public void Crash(bool forgets)
    {
        if (Process is not { } process)
            return;
        Process = null;
        _disk.AddRange(process.Unflushed.Take(world.Random.Below(process.Unflushed.Count + 1)));
        process.IsDead = true;
        if (!forgets && !isDiskless)
            return;
        _disk.Clear();
        _id = world.Random.NextGuid();
    }

    public void Write(IEnumerable<VoterEntry> entries) => _disk.AddRange(entries);

    public void Freeze(long forMs) => FrozenUntilMs = Math.Max(FrozenUntilMs, world.NowMs + forMs);

    public void Thaw() => FrozenUntilMs = world.NowMs;

    /// <summary>Delivers a message immediately, after a freeze ends, or not at all if the silo is down.</summary>
    public void Receive(Action<SimProcess> arrive)
    {
        if (FrozenUntilMs > world.NowMs)
            world.At(FrozenUntilMs - world.NowMs, () => Receive(arrive));
        else if (Process is { } process)
            arrive(process);
    }
}
