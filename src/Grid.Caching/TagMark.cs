using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Caching;

/// <summary>A tag and the mark that it had when an entry was stored. The entry is valid only while the tag has this mark.</summary>
/// <remarks>A list is stored as <c>[count i32] [tag: length-prefixed UTF-8, mark 16 B]...</c>.</remarks>
internal readonly record struct TagMark(string Tag, Guid Mark)
{
    public const int MarkLength = 16;

    /// <summary>Returns an upper limit for the stored size of a list, in bytes.</summary>
    public static int MaxSizeOf(ReadOnlySpan<TagMark> tags)
    {
        int size = sizeof(int);
        foreach (TagMark tag in tags)
            size += BufferFields.VarIntBytesMax + Encoding.UTF8.GetMaxByteCount(tag.Tag.Length) + MarkLength;
        return size;
    }

    /// <summary>Appends a list.</summary>
    public static void Write(ReadOnlySpan<TagMark> tags, PooledBuffer destination)
    {
        destination.WriteUInt32((uint)tags.Length);
        foreach (TagMark tag in tags)
        {
            destination.WriteText(tag.Tag);
            tag.Mark.TryWriteBytes(destination.GetSpan(MarkLength));
            destination.Advance(MarkLength);
        }
    }

    /// <summary>Reads a list.</summary>
    /// <exception cref="MalformedException">The bytes are not a list.</exception>
    public static TagMark[] Read(ref SpanReader source)
    {
        uint count = source.ReadUInt32();
        if (count > source.Remaining / MarkLength)
            throw new MalformedException($"A cache entry is too short for its {count} tags.");
        TagMark[] tags = new TagMark[count];
        for (int i = 0; i < tags.Length; i++)
            tags[i] = new TagMark(Encoding.UTF8.GetString(source.ReadBytes()), new Guid(source.Read(MarkLength)));
        return tags;
    }
}
