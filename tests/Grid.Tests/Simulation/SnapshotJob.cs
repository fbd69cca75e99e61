using Grid.Formats.Buffers;
using Grid.Replication.Primary;
using Grid.Tests.Replication.Rigs;

namespace Grid.Tests.Simulation;

/// <summary>
/// Takes a snapshot as the runtime does: it scans in slices on the primary's turns and encodes once. A diskless snapshot is streamed to its
/// cohort piece by piece; any other is written to a file.
/// </summary>
/// <remarks>
/// Outcomes are reported as in the runtime. A snapshot counts as sent, per member, only after all remaining members have accepted its end.
/// A canceled or failed snapshot is reported only as ended, and pieces already sent are still delivered.
/// </remarks>
internal sealed class SnapshotJob : IDisposable
{
    private const int UntilFailureUsMax = 30_000;

    private readonly World _world;
    private readonly SimPrimary _primary;
    private readonly SnapshotPayload _payload;
    private readonly Dictionary<string, PieceStream> _streams = [];
    private readonly MemoryStream _file = new();
    private readonly List<SnapshotMember> _served = [];
    private readonly bool _fails;
    private bool _over;

    public SnapshotJob(World world, SimPrimary primary, SnapshotPlan plan)
    {
        _world = world;
        _primary = primary;
        Plan = plan;
        _fails = world.Chaos && world.Random.Chance(plan.Transport == SyncTransport.Disk ? world.Plan.DiskFails : world.Plan.SendingFails);
        _payload = new SnapshotPayload(plan, primary.Copy.Shard);
        int pieceBytes = world.Random.Between(64, 4096);
        if (plan.Transport == SyncTransport.Disk)
            return;
        foreach (SnapshotMember member in plan.Members)
            _streams.Add(member.Silo, new PieceStream(world, primary, plan.Announcement, member, plan.Checksums, pieceBytes, isFile: false));
    }

    public SnapshotPlan Plan { get; }

    /// <summary>Whether the file was corrupted when it was written.</summary>
    public bool IsFileCorrupt { get; private set; }

    public void Begin()
    {
        foreach (PieceStream stream in _streams.Values)
            stream.Begin();
        if (_fails)
            _world.After(_world.Random.Between(100, UntilFailureUsMax), _primary.Silo, Fail);
        Next();
    }

    /// <summary>Removes a member. If it was the last one that had not accepted the end, the snapshot is complete for the others.</summary>
    public void Forget(string silo)
    {
        if (_streams.Remove(silo) && _streams.Count == 0 && !_over)
            _world.After(10, _primary.Silo, EndWithoutMembers);
    }

    public void Cancel()
    {
        if (_over)
            return;
        foreach (PieceStream stream in _streams.Values)
            stream.Abandon();
        End(failed: true);
    }

    /// <summary>Simulates the silo's death.</summary>
    public void Dispose()
    {
        if (_over)
            return;
        _over = true;
        _payload.Dispose();
    }

    private void Next() => _world.After(_world.Random.Between(100, 1000 * _world.Plan.SliceMsMax), _primary.Silo, Slice);

    private void Slice()
    {
        if (_over)
            return;
        _world.Touch(_primary.Copy.Shard);
        bool more = _payload.Scan(entriesMax: 4, bytesMax: 2048);
        while (_payload.TryTakeChunk(out PooledBuffer? chunk))
        {
            _file.Write(chunk.Span);
            foreach (PieceStream stream in _streams.Values)
                stream.Send(chunk.Span);
            chunk.Release();
        }

        foreach (PieceStream stream in _streams.Values)
            stream.StillThere();
        if (more)
            Next();
        else if (Plan.Transport == SyncTransport.Disk)
            Save();
        else
            SendEnd();
    }

    private void Save()
    {
        if (_fails)
        {
            Fail();
            return;
        }

        _over = true;
        _payload.Dispose();
        byte[] file = _file.ToArray();
        if (Plan.Checksums && _world.Chaos && _world.Random.Chance(_world.Plan.PayloadCorruption / 4))
        {
            file[_world.Random.Below(file.Length)] ^= 0x10;
            IsFileCorrupt = true;
        }

        _primary.SnapshotSaved(this, file, _payload.Entries);
    }

    private void SendEnd()
    {
        foreach ((string silo, PieceStream stream) in _streams.ToArray())
        {
            stream.End(_payload.Entries, () =>
            {
                if (_over || !_streams.Remove(silo))
                    return;
                _served.Add(stream.Member);
                if (_streams.Count == 0)
                    End(failed: false);
            });
        }
    }

    private void Fail()
    {
        if (_over)
            return;
        _world.Count($"{Plan.Transport}SnapshotFails");
        Cancel();
    }

    private void EndWithoutMembers()
    {
        if (!_over)
            End(failed: _served.Count == 0);
    }

    private void End(bool failed)
    {
        _over = true;
        _payload.Dispose();
        _primary.SnapshotEnded(this, failed ? [] : _served, failed);
    }
}
