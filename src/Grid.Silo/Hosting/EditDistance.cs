namespace Grid.Silo.Hosting;

/// <summary>Compares names that may be misspelled.</summary>
internal static class EditDistance
{
    /// <summary>Returns whether two names differ at most by case, and by one character or the order of two.</summary>
    public static bool IsNear(string a, string b) => Between(a, b) switch
    {
        < 2 => true,
        2 => a.ToUpperInvariant().Order().SequenceEqual(b.ToUpperInvariant().Order()),
        _ => false,
    };

    /// <summary>Returns the Levenshtein distance, ignoring case.</summary>
    public static int Between(string a, string b)
    {
        int[] row = [.. Enumerable.Range(0, b.Length + 1)];
        for (int i = 1; i <= a.Length; i++)
        {
            int diagonal = row[0];
            row[0] = i;
            for (int j = 1; j <= b.Length; j++)
            {
                int replaced = diagonal + (char.ToUpperInvariant(a[i - 1]) == char.ToUpperInvariant(b[j - 1]) ? 0 : 1);
                diagonal = row[j];
                row[j] = Math.Min(replaced, Math.Min(row[j], row[j - 1]) + 1);
            }
        }

        return row[b.Length];
    }
}
