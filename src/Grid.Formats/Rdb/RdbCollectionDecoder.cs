using System.Buffers;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Formats.Rdb;

/// <summary>Converts every RDB encoding of hashes, lists, sets, sorted sets and streams to items. Not thread-safe.</summary>
/// <param name="input">The reader that runs the decoders.</param>
/// <param name="handler">Receives the items.</param>
internal sealed class RdbCollectionDecoder(RdbFieldReader input, IRdbItemHandler handler)
{
    private const long MaxTemplateBytes = 256 << 20;
    private const int PlainNode = 1, PackedNode = 2;

    private readonly PackedValues _packed = new();
    private readonly ArrayBufferWriter<byte> _name = new();
    private readonly ArrayBufferWriter<byte> _built = new();
    private readonly Dictionary<ulong, List<byte[]>> _templates = [];
    private long _templateBytes;
    private EntryType _type;

    /// <summary>Where the expiry of each field or member is stored.</summary>
    private enum Expiries
    {
        None,

        /// <summary>Before the element, as a time, or 0 for none.</summary>
        Absolute,

        /// <summary>Before the element, as 1 plus the distance from a minimum that precedes the value, or 0 for none.</summary>
        Relative,

        /// <summary>After the element, as a time, or 0 or less for none.</summary>
        Trailing,
    }

    /// <summary>Returns the entry type for an RDB type, or null if Grid has none.</summary>
    public static EntryType? TypeOf(byte type, bool isValkey) => type switch
    {
        1 or 10 or 14 or 18 => EntryType.List,
        2 or 11 or 20 => EntryType.Set,
        3 or 5 or 12 or 17 => EntryType.SortedSet,
        4 or 9 or 13 or 16 => EntryType.Hash,
        22 => ExpiringHashLayout.Type,
        15 or 19 or 21 => EntryType.Stream,
        23 or 24 or 25 when !isValkey => ExpiringHashLayout.Type,
        30 or 32 when !isValkey => EntryType.Hash,
        26 or 27 when !isValkey => EntryType.Stream,
        34 or 35 when !isValkey => EntryType.Set,
        _ => null,
    };

    /// <summary>Returns the decoder for a value whose type <see cref="TypeOf"/> knows.</summary>
    public IEnumerable<RdbField> Value(byte type, bool isValkey)
    {
        _type = TypeOf(type, isValkey)!.Value;
        return type switch
        {
            1 or 2 or 4 => Elements(Expiries.None),
            3 => Scores(RdbField.TextDouble),
            5 => Scores(RdbField.Int64),
            9 => Packed(PackedEncoding.Zipmap),
            10 or 12 or 13 => Packed(PackedEncoding.Ziplist),
            11 => Packed(PackedEncoding.Intset),
            16 or 17 or 20 => Packed(PackedEncoding.Listpack),
            14 => Quicklist(PackedEncoding.Ziplist),
            18 => Quicklist(PackedEncoding.Listpack),
            22 => Elements(isValkey ? Expiries.Trailing : Expiries.Absolute),
            24 or 35 => Elements(Expiries.Relative),
            23 => Packed(PackedEncoding.Listpack, hasExpiries: true),
            25 or 34 => Packed(PackedEncoding.Listpack, hasExpiries: true).Prepend(RdbField.Int64),
            30 => PackedTemplateValues(),
            32 => TemplateValues(),
            _ => new RdbStreamDecoder(input, _packed, handler).Value(type),
        };
    }

    /// <summary>Returns the decoder for a hash template: the field names that later hashes refer to by a number.</summary>
    public IEnumerable<RdbField> Template()
    {
        yield return RdbField.Length;
        List<byte[]> fields = _templates[input.Number] = [];
        CountTemplateBytes(0);
        yield return RdbField.Length;
        for (ulong count = input.Number; count > 0; count--)
        {
            yield return RdbField.String;
            CountTemplateBytes(input.OversizedBytes > 0 ? MaxTemplateBytes : input.Text.Length);
            fields.Add(input.Text.ToArray());
        }
    }

    private static double ParseScore(ReadOnlySpan<byte> text) => NumberText.TryParse(text, out double score) ? score : double.NaN;

    private void CountTemplateBytes(long bytes)
    {
        const int Overhead = 64;
        if ((_templateBytes += Overhead + bytes) > MaxTemplateBytes)
            throw new MalformedException($"the hash templates exceed {MaxTemplateBytes >> 20} MiB");
    }

    private IEnumerable<RdbField> Elements(Expiries expiries)
    {
        if (expiries == Expiries.Relative)
            yield return RdbField.Int64;
        long origin = expiries == Expiries.Relative ? (long)input.Number - 1 : 0;
        yield return RdbField.Length;
        for (ulong count = input.Number; count > 0; count--)
        {
            long expiry = 0;
            if (expiries is Expiries.Absolute or Expiries.Relative)
            {
                yield return RdbField.Length;
                expiry = input.Number == 0 ? 0 : origin + (long)input.Number;
            }

            yield return RdbField.String;
            if (_type.Visible() != EntryType.Hash)
            {
                Emit(input.Text, [], expiry);
                continue;
            }

            KeepName();
            yield return RdbField.String;
            if (expiries == Expiries.Trailing)
                yield return RdbField.Int64;
            Emit(_name.WrittenSpan, input.Text, expiries == Expiries.Trailing ? (long)input.Number : expiry);
        }
    }

    private IEnumerable<RdbField> Scores(RdbField score)
    {
        yield return RdbField.Length;
        for (ulong count = input.Number; count > 0; count--)
        {
            yield return RdbField.String;
            KeepName();
            yield return score;
            EmitMember(_name.WrittenSpan, score == RdbField.Int64 ? BitConverter.UInt64BitsToDouble(input.Number) : ParseScore(input.Text));
        }
    }

    private IEnumerable<RdbField> Packed(PackedEncoding encoding, bool hasExpiries = false)
    {
        yield return RdbField.String;
        EmitPacked(encoding, hasExpiries);
    }

    private IEnumerable<RdbField> Quicklist(PackedEncoding encoding)
    {
        yield return RdbField.Length;
        for (ulong nodes = input.Number; nodes > 0; nodes--)
        {
            if (encoding == PackedEncoding.Listpack)
                yield return RdbField.Length;
            ulong container = encoding == PackedEncoding.Listpack ? input.Number : PackedNode;
            if (container is not (PlainNode or PackedNode))
                throw new MalformedException($"list node kind {container} is not defined");
            yield return RdbField.String;
            if (container == PlainNode)
                Emit(input.Text, [], expiryUnixMs: 0);
            else
                EmitPacked(encoding, hasExpiries: false);
        }
    }

    private IEnumerable<RdbField> TemplateValues()
    {
        yield return RdbField.Length;
        foreach (byte[] field in FieldsOf(input.Number))
        {
            yield return RdbField.String;
            Emit(field, input.Text, expiryUnixMs: 0);
        }
    }

    private IEnumerable<RdbField> PackedTemplateValues()
    {
        yield return RdbField.String;
        if (input.OversizedBytes > 0)
            yield break;
        _packed.Decode(PackedEncoding.Listpack, input.Text);
        List<byte[]> fields = FieldsOf((ulong)_packed.Integer(0));
        if (_packed.Count != 1 + fields.Count)
            throw new MalformedException("a hash does not have one value for each field of its template");
        for (int i = 0; i < fields.Count; i++)
            Emit(fields[i], _packed[1 + i], expiryUnixMs: 0);
    }

    private List<byte[]> FieldsOf(ulong template) =>
        _templates.GetValueOrDefault(template) ?? throw new MalformedException($"hash template {template} is used but not defined");

    private void KeepName()
    {
        _name.ResetWrittenCount();
        _name.Write(input.Text);
    }

    private void EmitPacked(PackedEncoding encoding, bool hasExpiries)
    {
        if (input.OversizedBytes > 0)
            return;
        _packed.Decode(encoding, input.Text);
        int width = _type.Visible() is EntryType.Hash or EntryType.SortedSet ? 2 : 1;
        for (int i = 0; i < _packed.Count; i += width + (hasExpiries ? 1 : 0))
        {
            if (_type == EntryType.SortedSet)
                EmitMember(_packed[i], ParseScore(_packed[i + 1]));
            else
                Emit(_packed[i], width == 2 ? _packed[i + 1] : [], hasExpiries ? _packed.Integer(i + width) : 0);
        }
    }

    /// <summary>Passes on a list element, a set member, or a field with its value.</summary>
    private void Emit(ReadOnlySpan<byte> element, ReadOnlySpan<byte> value, long expiryUnixMs)
    {
        Item item = _type == EntryType.List ? new Item([], element) : new Item(element, value);
        expiryUnixMs = Math.Max(expiryUnixMs, 0);
        if (!Fits(item.Key.Length, Item.MaxMemberBytes))
            return;
        if (_type == ExpiringHashLayout.Type)
        {
            Span<byte> buffer = _built.GetSpan(ExpiringHashLayout.MaxPrefixBytes + element.Length + value.Length);
            item = ExpiringHashLayout.FieldItem(buffer, element, value, expiryUnixMs);
        }

        if (Fits(item.Value.Length, Item.MaxValueBytes))
            handler.OnItem(item, expiryUnixMs);
    }

    private void EmitMember(ReadOnlySpan<byte> member, double score)
    {
        if (double.IsNaN(score))
            throw new MalformedException("a score is not a number");
        if (!Fits(member.Length, Item.MaxMemberBytes))
            return;
        ReadOnlySpan<byte> key = SortedSetLayout.MemberKey(_built.GetSpan(SortedSetLayout.MemberPrefixBytes + member.Length), member);
        handler.OnItem(new Item(key, SortedSetLayout.WriteScore(stackalloc byte[SortedSetLayout.ScoreBytes], score)), expiryUnixMs: 0);
    }

    private bool Fits(int bytes, int maxBytes)
    {
        if (bytes > maxBytes)
            input.NoteOversized((ulong)bytes);
        return input.OversizedBytes == 0;
    }
}
