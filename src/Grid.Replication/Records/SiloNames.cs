namespace Grid.Replication.Records;

/// <summary>Lets all shards use one string for a silo's name.</summary>
/// <remarks>
/// Each write compares silo names about a dozen times. Identical strings are equal without being read, whereas every other instance costs
/// a cache miss. Unlike <see cref="string.Intern"/>, this table has a fixed size, and a collision only costs speed. Thread-safe.
/// </remarks>
internal static class SiloNames
{
    private const int Slots = 4096;

    private static readonly string?[] Names = new string?[Slots];

    /// <summary>Returns a string that equals <paramref name="silo"/>.</summary>
    public static string Share(string silo)
    {
        if (string.IsNullOrEmpty(silo))
            return silo;
        ref string? slot = ref Names[silo.GetHashCode() & (Slots - 1)];
        string? known = Volatile.Read(ref slot);
        if (known == silo)
            return known;
        Volatile.Write(ref slot, silo);
        return silo;
    }
}
