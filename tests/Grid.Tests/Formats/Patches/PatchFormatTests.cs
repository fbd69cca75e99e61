using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Patches;
using Grid.Formats.Queries;
using Xunit;

namespace Grid.Tests.Formats.Patches;

/// <summary>Tests the encoding of patches, and their edits apart from a cluster.</summary>
public sealed class PatchFormatTests
{
    /// <summary>The example of the formats reference.</summary>
    private const string SetCity = "01000000010102076164647265737300027B7D00046369747900000006224F736C6F22";

    private const string EveryKind =
        "0100010300010400010101010B000001010173000000000000010B00010201016E000000000000060201016E00000103016E0101730201" +
        "62000A0001190A020B0001000B000100030101730000010001012400010B000000040101620000010000010400010101010B0001000501" +
        "046C697374000001055B322C335D0102046C6973740000010130020000046E756C6C060104676F6E65010000";

    private const string Before = """ { "n" : 1.50, "s":"a", "list":[ 1 ], "gone":{"x":[]} ,"other":1E2 } """;

    private static readonly Term Number = Term.Member(QueryField.Of(FieldType.Number, "n"));
    private static readonly Term Doubled = Term.Compute(TermKind.Add, NumberType.Decimal, Number, Number);
    private static readonly Term Text = Term.Member(QueryField.Of(FieldType.Text, "s"));
    private static readonly ObjectShape Shape = new([("n", Presence.Argument), ("s", Presence.Required), ("b", Presence.Optional)]);

    private static readonly MemberPatch Sample = new(
        Term.Not(Term.IsNull(Text)),
        [
            new(EditKind.SetNumber, [Step("n")]) { Value = Doubled, Number = NumberType.Decimal },
            new(EditKind.SetText, [Step("s")]) { Value = new Term(TermKind.Upper, Text), AllowsNull = true },
            new(EditKind.SetBoolean, [Step("b")]) { Value = Term.IsNull(Number) },
            new(EditKind.Append, [Step("list")]) { Json = "[2,3]"u8.ToArray() },
            new(EditKind.Set, [Step("list"), new PatchStep("0", StepKind.Element)]) { Json = "null"u8.ToArray() },
            new(EditKind.Remove, [new PatchStep("gone", StepKind.ExactMember)]),
        ])
    { Selected = Number };

    [Fact]
    public void A_patch_keeps_its_encoding()
    {
        PatchStep[] path = [new("address", StepKind.Member) { DefaultJson = "{}"u8.ToArray() }, new("city", StepKind.Member)];
        MemberPatch setCity = new(Term.True, [new(EditKind.Set, path) { Json = "\"Oslo\""u8.ToArray() }]);
        Assert.Equal(SetCity, Convert.ToHexString(setCity.Encode()));
        Assert.Equal(EveryKind, Convert.ToHexString(Sample.Encode()));
    }

    [Fact]
    public void The_recorded_patches_change_only_their_members()
    {
        Assert.Equal("""{"address":{"city":"Oslo"}}""", Apply(Convert.FromHexString(SetCity), "{}"u8));
        Assert.Equal(
            """ { "n" : 3.00, "s":"A", "list":[ null,2,3 ] ,"other":1E2,"b":false } """,
            Apply(Convert.FromHexString(EveryKind), Encoding.UTF8.GetBytes(Before)));
    }

    [Fact]
    public void A_corrupt_patch_or_value_is_refused_or_leaves_valid_JSON()
    {
        Random random = new(1);
        int applied = 0;
        for (int round = 0; round < 5000; round++)
        {
            byte[] patch = Sample.Encode(), json = Encoding.UTF8.GetBytes(Before), victim = round % 3 == 0 ? json : patch;
            for (int changes = random.Next(1, 3); changes > 0; changes--)
                victim[random.Next(victim.Length)] = (byte)random.Next(random.Next(2) == 0 ? 8 : 256);
            try
            {
                JsonScanner.Validate(Encoding.UTF8.GetBytes(Apply(patch, json)));
                applied++;
            }
            catch (Exception refusal) when (refusal is MalformedException or EvaluationException)
            {
                // Any other exception would reach the client as an internal error.
            }
        }

        Assert.InRange(applied, 100, 4000);
    }

    [Fact]
    public void A_value_that_would_nest_too_deeply_to_be_read_is_refused()
    {
        JsonScanner.Validate(Encoding.UTF8.GetBytes(Apply(Nested(63), "{}"u8)));
        Assert.Throws<MalformedException>(static () => MemberPatch.Decode(Nested(64)));

        static byte[] Nested(int depth)
        {
            byte[] json = Encoding.ASCII.GetBytes(new string('[', depth) + new string(']', depth));
            return new MemberPatch(Term.True, [new(EditKind.Set, [new("a", StepKind.Member)]) { Json = json }]).Encode();
        }
    }

    private static PatchStep Step(string name) => new(name, StepKind.Member) { Owner = Shape };

    private static string Apply(byte[] encoded, ReadOnlySpan<byte> json)
    {
        MemberPatch patch = MemberPatch.Decode(encoded);
        PooledBuffer buffer = PooledBuffer.Rent(1);
        try
        {
            buffer.Write(json);
            JsonEditor editor = new(buffer, static _ => { });
            foreach (PatchEdit edit in editor.Holds(patch.Condition) ? patch.Edits : [])
                editor.Apply(edit);
            if (patch.Selected is { } member)
                editor.Select(member);
            return Encoding.UTF8.GetString(buffer.Span);
        }
        finally
        {
            buffer.Release();
        }
    }
}
