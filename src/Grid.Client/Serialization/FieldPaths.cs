using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Session;
using Orleans.Serialization.WireProtocol;
using Paths = System.Collections.Generic.Dictionary<int, string>;

namespace Grid.Client.Serialization;

/// <summary>Lists the fields of a value in the Orleans format, for <see cref="MemberPaths"/>.</summary>
internal static class FieldPaths
{
    private const int MaxDepth = 64;

    public static Paths Of(ReadOnlySpan<byte> bytes, SerializerSessionPool sessions)
    {
        using SerializerSession session = sessions.GetSession();
        Reader<SpanReaderInput> reader = Reader.Create(bytes, session);
        Paths paths = [];
        if (reader.ReadFieldHeader().WireType == WireType.TagDelimited)
            AddFields(ref reader, parent: 0, paths, depth: 1);
        return paths;
    }

    private static void AddFields(ref Reader<SpanReaderInput> reader, int parent, Paths paths, int depth)
    {
        uint id = 0;
        for (Field field = reader.ReadFieldHeader(); !field.IsEndObject; field = reader.ReadFieldHeader())
        {
            // Each class of a hierarchy numbers its own fields.
            if (field.IsEndBaseFields)
            {
                parent = HashCode.Combine(parent);
                id = 0;
                continue;
            }

            id += field.FieldIdDelta;
            int path = HashCode.Combine(parent, id);
            bool isNull = field.WireType == WireType.Reference && reader.ReadVarUInt32() == 0;
            if (!isNull && !paths.ContainsKey(path))
                paths.Add(path, $"Id({id})");

            // Orleans' JSON codecs store a whole object in one length-prefixed field.
            if (field.WireType == WireType.TagDelimited && depth < MaxDepth)
                AddFields(ref reader, path, paths, depth + 1);
            else if (field.WireType == WireType.LengthPrefixed)
                MemberPaths.OfJson(reader.ReadBytes(reader.ReadVarUInt32()), path, paths);
            else if (field.WireType != WireType.Reference)
                reader.SkipField(field);
        }
    }
}
