using Grid.Formats.Snapshots;

namespace Grid.Core.Tests.Formats.Snapshots;

/// <summary>A handler that discards all events.</summary>
internal sealed class SnapshotIgnorer : ISnapshotHandler
{
    public bool Ended { get; private set; }

    public void OnMetadata(SnapshotMetadata metadata)
    {
    }

    public void OnKeyspace(int database, string name)
    {
    }

    public void OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs)
    {
    }

    public void OnVersions(ReadOnlySpan<ulong> versions)
    {
    }

    public void OnExtra(string name, ReadOnlySpan<byte> value)
    {
    }

    public void OnEnd(SnapshotTotals totals) => Ended = true;
}
