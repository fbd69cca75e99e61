namespace Grid.Cluster.Tests.Upgrades.OldClients;

/// <summary>The assertions of the calls that are compiled against earlier releases, which have no xUnit.</summary>
internal static class Expect
{
    /// <exception cref="InvalidDataException">The values differ.</exception>
    public static void Equal<T>(string subject, T expected, T actual)
    {
        if (!EqualityComparer<T>.Default.Equals(expected, actual))
            throw new InvalidDataException($"Expected {expected} for {subject}, but got {actual}.");
    }

    /// <exception cref="InvalidDataException">The sequences differ.</exception>
    public static void Sequence<T>(string subject, IEnumerable<T> expected, IEnumerable<T> actual) =>
        Equal(subject, string.Join(", ", expected), string.Join(", ", actual));
}
