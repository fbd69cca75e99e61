namespace Grid.Docs.Figures;

/// <summary>The generated lines of a page, between <c>&lt;!-- figures: NAME --&gt;</c> and <c>&lt;!-- end: NAME --&gt;</c>.</summary>
internal static class MarkedBlock
{
    /// <summary>Returns the page with new contents in a block, or unchanged if it has no such block.</summary>
    /// <exception cref="InvalidDataException">The block has no end.</exception>
    public static string Replace(string page, string name, string contents)
    {
        string opening = $"<!-- figures: {name} -->";
        string closing = $"<!-- end: {name} -->";
        int start = page.IndexOf(opening, StringComparison.Ordinal);
        if (start < 0)
            return page;
        int end = page.IndexOf(closing, start, StringComparison.Ordinal);
        return end >= 0
            ? $"{page[..start]}{opening}\n\n{contents}\n\n{page[end..]}"
            : throw new InvalidDataException($"'{opening}' has no end. Add '{closing}' after it.");
    }
}
