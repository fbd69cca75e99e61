using Grid.Replication.Consensus;

namespace Grid.Tests.Consensus.Simulated;

/// <summary>One read or write, as its caller observed it.</summary>
internal sealed class RegisterCall(string key, RegisterWrite? write, long calledAt)
{
    public string Key => key;

    /// <summary>The write, or null for a read.</summary>
    public RegisterWrite? Write => write;

    public long CalledAt => calledAt;

    /// <summary>The time of the return, or null while the outcome is unknown.</summary>
    public long? ReturnedAt { get; set; }

    /// <summary>The value that the register held.</summary>
    public RegisterValue? Value { get; set; }

    /// <summary>The number of request rounds that the call took.</summary>
    public int Rounds { get; set; }

    public override string ToString() => $"{(write is null ? "read" : $"write {write.Write} in place of {write.Expected}")} [{calledAt}, {ReturnedAt}] -> {Value?.Version ?? 0} {Value?.Write}";
}

/// <summary>
/// The calls and their results. Each write has a unique ID and names the write that it replaces, so the final value determines the only
/// possible order. The history is linearizable if and only if that order agrees with the results and their timing.
/// </summary>
internal sealed class RegisterHistory
{
    private readonly List<RegisterCall> _calls = [];
    private long _now;

    public int Count => _calls.Count;

    public RegisterCall Begin(string key, RegisterWrite? write)
    {
        RegisterCall call = new(key, write, ++_now);
        _calls.Add(call);
        return call;
    }

    public void End(RegisterCall call, RegisterValue? value) => (call.ReturnedAt, call.Value) = (++_now, value);

    /// <summary>Checks the calls for one register.</summary>
    /// <param name="key">The register.</param>
    /// <param name="last">The register's final value.</param>
    public void Check(string key, RegisterValue? last)
    {
        RegisterCall[] calls = [.. _calls.Where(call => call.Key == key)];
        Dictionary<Guid, RegisterCall> writes = calls.Where(static call => call.Write is not null).ToDictionary(static call => call.Write!.Write);
        Dictionary<Guid, long> versions = Chain(writes, last);
        foreach (RegisterCall call in calls.Where(static call => call.ReturnedAt is not null))
            CheckValue(call, writes, versions);

        // A call that started after others returned must be ordered after them.
        long returned = 0;
        Dictionary<RegisterCall, long> before = [];
        foreach ((long _, RegisterCall call, bool isReturn) in calls
            .SelectMany(static call => new[] { (At: call.CalledAt, Call: call, IsReturn: false), (At: call.ReturnedAt ?? long.MaxValue, Call: call, IsReturn: true) })
            .Where(static one => one.At != long.MaxValue)
            .OrderBy(static one => one.At))
        {
            if (!isReturn)
            {
                before[call] = returned;
                if (call.Write is { } write && versions.TryGetValue(write.Write, out long version) && version <= returned)
                    throw new SimulationException($"{key}: version {returned} was there before the write of version {version} had begun: {call}");
                continue;
            }

            long seen = call.Value?.Version ?? 0;
            if (seen < before[call])
                throw new SimulationException($"{key}: version {before[call]} was there before, and then {call}");
            returned = Math.Max(returned, seen);
        }
    }

    /// <summary>Returns the version of each write that took effect.</summary>
    private static Dictionary<Guid, long> Chain(Dictionary<Guid, RegisterCall> writes, RegisterValue? last)
    {
        Dictionary<Guid, long> versions = [];
        Guid write = last?.Write ?? Guid.Empty;
        for (long version = last?.Version ?? 0; version > 0; version--)
        {
            if (!writes.TryGetValue(write, out RegisterCall? call) || !versions.TryAdd(write, version))
                throw new SimulationException($"Version {version} is of a write that nobody has made, or made twice: {write}");
            write = call.Write!.Expected;
        }

        return write == Guid.Empty ? versions : throw new SimulationException($"The first version took the place of {write}.");
    }

    private static void CheckValue(RegisterCall call, Dictionary<Guid, RegisterCall> writes, Dictionary<Guid, long> versions)
    {
        if (call.Value is { } value && (versions.GetValueOrDefault(value.Write) != value.Version || !Equals(writes[value.Write].Write!.Data, value.Data)))
            throw new SimulationException($"{call.Key}: what was shown is not what was written there, or is lost: {call}");
        if (call.Write is { } write && (call.Value?.Write ?? Guid.Empty) == write.Expected)
            throw new SimulationException($"{call.Key}: a write was refused though nobody was first: {call}");
    }

    private static bool Equals(ReadOnlyMemory<byte>? one, ReadOnlyMemory<byte>? other) =>
        one is null == other is null && one.GetValueOrDefault().Span.SequenceEqual(other.GetValueOrDefault().Span);
}
