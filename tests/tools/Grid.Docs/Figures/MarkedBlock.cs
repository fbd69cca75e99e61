namespace Grid.Docs.Figures;

/// <summary>The generated lines of a page, between <c>&lt;!-- figures: NAME --&gt;</c> and <c>&lt;!-- end: NAME --&gt;</c>.</summary>
internal static class MarkedBlock
{
    /// <summary>Returns the contents of a block, which are empty if the page has no such block.</summary>
    /// <exception cref="InvalidDataException">The block has no end.</exception>
    public static string Read(string page, string name) => Find(page, name) is { } block ? page[block].Trim() : "";

    /// <summary>Returns the page with new contents in a block, or unchanged if it has no such block.</summary>
    /// <exception cref="InvalidDataException">The block has no end.</exception>
    public static string Replace(string page, string name, string contents) =>
        Find(page, name) is { } block ? $"{page[..block.Start]}\n\n{contents}\n\n{page[block.End..]}" : page;

    private static Range? Find(string page, string name)
    {
        string opening = $"<!-- figures: {name} -->";
        string closing = $"<!-- end: {name} -->";
        int start = page.IndexOf(opening, StringComparison.Ordinal);
        if (start < 0)
            return null;
        int end = page.IndexOf(closing, start, StringComparison.Ordinal);
        return end >= 0
            ? (start + opening.Length)..end
            : throw new InvalidDataException($"'{opening}' has no end. Add '{closing}' after it.");
    }
}
