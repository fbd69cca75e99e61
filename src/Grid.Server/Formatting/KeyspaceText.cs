using Grid.Client;
using Grid.Server.Terminals;

namespace Grid.Server.Formatting;

/// <summary>Describes the settings of a keyspace in messages.</summary>
internal static class KeyspaceText
{
    public static string Describe(KeyspaceSettings settings) => string.Join(", ",
        settings.EntriesMax is { } entries ? $"at most {Amounts.Count(entries)} entries" : "no entry limit",
        settings.BytesMax is { } bytes ? $"at most {Amounts.Bytes(bytes)}" : "no size limit",
        settings.Eviction == KeyspaceEviction.None ? "no eviction" : $"eviction {settings.Eviction}",
        settings.TimeToLive is { } time ? $"default time to live {TimeText.Of(time)}" : "no default time to live",
        settings.IdleTime is { } idle ? $"idle timeout {TimeText.Of(idle)}" : "no idle timeout")
        + (settings.LeasedCache ? ", leased cache" : "")
        + (settings.SingleShard is true ? ", in a single shard" : "")
        + (settings.PrefixRuleText is { Length: > 0 } rules ? $", prefix rules {rules}" : "");
}
