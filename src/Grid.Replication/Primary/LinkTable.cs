using System.Collections;
using System.Diagnostics.CodeAnalysis;

namespace Grid.Replication.Primary;

/// <summary>
/// A primary's links, at most one for each silo, sorted by silo name. There are few, and each step enumerates them, so they are in an
/// array that each change replaces.
/// </summary>
internal sealed class LinkTable : IEnumerable<PrimaryLink>
{
    private PrimaryLink[] _links = [];

    public bool IsEmpty => _links.Length == 0;

    /// <summary>Enumerates the current links. The loop may add or remove links, which does not affect it.</summary>
    public ReadOnlySpan<PrimaryLink>.Enumerator GetEnumerator() => new ReadOnlySpan<PrimaryLink>(_links).GetEnumerator();

    public bool TryFind(string silo, [NotNullWhen(true)] out PrimaryLink? link)
    {
        foreach (PrimaryLink candidate in _links)
        {
            if (candidate.Silo != silo)
                continue;
            link = candidate;
            return true;
        }

        link = null;
        return false;
    }

    /// <summary>Finds a silo's link, unless it belongs to another attach.</summary>
    public bool TryFind(string silo, long attach, [NotNullWhen(true)] out PrimaryLink? link) =>
        TryFind(silo, out link) && link.Attach == attach;

    public bool Contains(PrimaryLink link) => TryFind(link.Silo, out PrimaryLink? there) && there == link;

    /// <exception cref="ArgumentException">The silo already has a link.</exception>
    public void Add(PrimaryLink link)
    {
        int place = PlaceOf(link.Silo);
        if (place >= 0)
            throw new ArgumentException($"{link.Silo} already has a link.", nameof(link));
        _links = [.. _links[..~place], link, .. _links[~place..]];
    }

    /// <summary>Removes a silo's link, if it has one.</summary>
    public void Remove(string silo)
    {
        int place = PlaceOf(silo);
        if (place >= 0)
            _links = [.. _links[..place], .. _links[(place + 1)..]];
    }

    public void Clear() => _links = [];

    IEnumerator<PrimaryLink> IEnumerable<PrimaryLink>.GetEnumerator() => _links.AsEnumerable().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => _links.GetEnumerator();

    /// <summary>Returns the index of a silo's link, or the bitwise complement of its insertion index.</summary>
    private int PlaceOf(string silo)
    {
        for (int i = 0; i < _links.Length; i++)
        {
            int order = string.CompareOrdinal(_links[i].Silo, silo);
            if (order >= 0)
                return order == 0 ? i : ~i;
        }

        return ~_links.Length;
    }
}
