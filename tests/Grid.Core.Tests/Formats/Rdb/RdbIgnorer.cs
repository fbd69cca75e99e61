using Grid.Formats.Rdb;

namespace Grid.Core.Tests.Formats.Rdb;

/// <summary>A handler that discards all events.</summary>
internal sealed class RdbIgnorer : IRdbHandler
{
    public void OnSelectDb(int database)
    {
    }

    public void OnSkipped(string typeName, ReadOnlySpan<byte> key)
    {
    }

    public void OnString(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long? expiryUnixMs)
    {
    }
}
