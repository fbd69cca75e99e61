using System.Globalization;
using Grid.Formats.Operations;

namespace Grid.Client.Locks;

/// <summary>The layout of a lock in the keyspace <c>grid-locks</c>.</summary>
/// <remarks>
/// A held lock is an entry with the lock's name as its key and <c>LEASE_MS MACHINE ID</c> as its value. Only the holder may rewrite it:
/// clients treat an unchanged version as a missing renewal, and a changed value as a takeover. The wait queue and the
/// takeover timer therefore use auxiliary keys.
/// </remarks>
internal static class LockEntry
{
    public const string Keyspace = FeatureKeyspaces.Locks;

    public static readonly TimeSpan MinLease = TimeSpan.FromSeconds(1);
    public static readonly TimeSpan MaxLease = TimeSpan.FromHours(1);

    /// <summary>The time to live of the entries. It cleans up after dead clients, and is so long that clock skew cannot end a held lock.</summary>
    public static readonly TimeSpan Retention = TimeSpan.FromDays(1);

    /// <summary>Returns a value that identifies one acquisition.</summary>
    public static string NewHolder(TimeSpan lease) =>
        string.Create(CultureInfo.InvariantCulture, $"{(long)lease.TotalMilliseconds} {Environment.MachineName} {Guid.NewGuid():N}");

    /// <summary>Returns a holder's lease, or the longest possible lease if the value was not written by a lock.</summary>
    public static TimeSpan LeaseOf(string holder) =>
        int.TryParse(holder.AsSpan(0, Math.Max(0, holder.IndexOf(' '))), NumberStyles.None, CultureInfo.InvariantCulture, out int ms)
            ? TimeSpan.FromMilliseconds(ms)
            : MaxLease;

    /// <summary>Returns the time since the last renewal by the wall clock, or null if the entry was not written by a lock.</summary>
    public static TimeSpan? AgeOf(GridEntry<string> held, TimeProvider time) => time.GetUtcNow() - (held.ExpiresAt - Retention);
}
