using System.Globalization;

namespace Grid.Client.Keyspaces;

/// <summary>Validates arguments before a request is sent.</summary>
internal static class Checks
{
    private static readonly TimeSpan MomentMax = new DateTimeOffset(2900, 1, 1, 0, 0, 0, TimeSpan.Zero) - DateTimeOffset.UnixEpoch;

    public static void Key(ReadOnlySpan<byte> key)
    {
        if ((uint)(key.Length - 1) >= GridLimits.KeyBytesMax)
            ThrowKey(key);
    }

    public static void Command(ReadOnlySpan<byte> command)
    {
        if (command.Length > GridLimits.ValueBytesMax)
            throw new ArgumentException($"A call of {command.Length} bytes is over the limit of 64 MiB. Split it into several.", nameof(command));
    }

    public static void Value(ReadOnlySpan<byte> value)
    {
        if (value.Length > GridLimits.ValueBytesMax)
            throw new ArgumentException($"A value of {value.Length} bytes is over the limit of {GridLimits.ValueBytesMax} (64 MiB). Split it, or store it elsewhere.", nameof(value));
    }

    public static void KeyspaceName(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (name.Length is 0 or > GridLimits.KeyspaceNameLengthMax)
            throw new ArgumentException($"A keyspace name must have 1 to {GridLimits.KeyspaceNameLengthMax} characters; this one has {name.Length}.", nameof(name));
        for (int i = 0; i < name.Length; i++)
        {
            char c = name[i];
            if (IsNameCharacter(c, i))
                continue;
            throw new ArgumentException(
                "A keyspace name must consist of ASCII letters, digits and . _ - : and begin with a letter, a digit or _; " +
                $"'{name}' has U+{(int)c:X4} at position {i + 1}.",
                nameof(name));
        }
    }

    /// <summary>Returns whether <see cref="KeyspaceName"/> accepts a name.</summary>
    public static bool IsKeyspaceName(string name) =>
        name.Length is > 0 and <= GridLimits.KeyspaceNameLengthMax && name.Select(IsNameCharacter).All(static isValid => isValid);

    /// <summary>Validates a time to live and returns it in milliseconds, rounded up.</summary>
    public static long TimeToLive(TimeSpan time, string name)
    {
        if (time <= TimeSpan.Zero || time > GridLimits.TimeToLiveMax)
            throw new ArgumentOutOfRangeException(name, time, $"The time to live must be positive and at most {GridLimits.TimeToLiveMax.Days} days. To remove an expiry, use PersistAsync.");
        return (time.Ticks + TimeSpan.TicksPerMillisecond - 1) / TimeSpan.TicksPerMillisecond;
    }

    /// <summary>Validates an expiry time and returns it in Unix milliseconds.</summary>
    public static long Moment(DateTimeOffset moment, string name)
    {
        long unixMs = moment.ToUnixTimeMilliseconds();
        if (unixMs <= 0 || moment - DateTimeOffset.UnixEpoch > MomentMax)
            throw new ArgumentOutOfRangeException(name, moment, "The expiry time must be after 1970 and before 2900.");
        return unixMs;
    }

    public static int Timeout(TimeSpan timeout, string name)
    {
        if (timeout < TimeSpan.FromMilliseconds(1) || timeout > GridLimits.TimeoutMax)
            throw new ArgumentOutOfRangeException(name, timeout, "The timeout must be 1 ms to 1 day.");
        return (int)timeout.TotalMilliseconds;
    }

    public static int MaxStaleness(TimeSpan bound, string name)
    {
        if (bound < TimeSpan.FromMilliseconds(1) || bound > GridLimits.TimeoutMax)
            throw new ArgumentOutOfRangeException(name, bound, "The maximum staleness must be 1 ms to 1 day.");
        return (int)bound.TotalMilliseconds;
    }

    public static Durability Durability(Durability durability, string name) =>
        durability is Client.Durability.Replicated or Client.Durability.Primary or Client.Durability.Persisted
            ? durability
            : throw new ArgumentOutOfRangeException(name, durability, "Durability must be Replicated, Persisted or Primary.");

    public static ReadMode ReadMode(ReadMode mode, string name) =>
        mode is Client.ReadMode.Linearizable or Client.ReadMode.Primary or Client.ReadMode.Local
            ? mode
            : throw new ArgumentOutOfRangeException(name, mode, "ReadMode must be Linearizable, Primary or Local.");

    public static void Version(ulong version, string name)
    {
        if (version == 0)
            throw new ArgumentOutOfRangeException(name, version, "The version must not be 0. To write only if the entry does not exist, use SetOptions.IfAbsent.");
    }

    public static void ManyKeys(int count, string name)
    {
        if (count > GridLimits.ManyKeysMax)
            throw new ArgumentException($"A call can have at most {GridLimits.ManyKeysMax} keys; this one has {count.ToString(CultureInfo.InvariantCulture)}.", name);
    }

    public static int InRange(int value, int defaultValue, int min, int max, string name)
    {
        if (value == 0)
            return defaultValue;
        return value >= min && value <= max ? value : throw new ArgumentOutOfRangeException(name, value, $"{name} must be {min} to {max}, or 0 for {defaultValue}.");
    }

    private static void ThrowKey(ReadOnlySpan<byte> key) => throw new ArgumentException(
        key.IsEmpty
            ? $"A key must have 1 to {GridLimits.KeyBytesMax} bytes; this one is empty."
            : $"A key of {key.Length} bytes is over the limit of {GridLimits.KeyBytesMax} (64 KiB). Use a hash of it as the key.",
        nameof(key));

    public static KeyEncoding? EncodingOfKeys(KeyEncoding? encoding, IGridSerializer serializer) => encoding switch
    {
        null or KeyEncoding.Serialized => encoding,
        KeyEncoding.Normalized when serializer is Serialization.DefaultGridSerializer => encoding,
        KeyEncoding.Normalized => throw new ArgumentException("KeyEncoding.Normalized requires the default serializer.", nameof(encoding)),
        _ => throw new ArgumentOutOfRangeException(nameof(encoding), encoding, "KeyEncoding must be Serialized or Normalized."),
    };

    private static bool IsNameCharacter(char c, int index) =>
        char.IsAsciiLetterOrDigit(c) || c == '_' || (index > 0 && c is '.' or '-' or ':');
}
