using Grid.Storage.Collections;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Numerals convert eight characters at once, so every byte is tested at every position.</summary>
public sealed class NumeralsTests
{
    [Fact]
    public void Exactly_the_texts_of_the_fifteen_characters_are_encoded_and_restored()
    {
        Random random = new(1);
        byte[] stored = new byte[Numerals.MaxLength];
        byte[] decoded = new byte[Numerals.MaxLength];
        for (int length = 1; length <= Numerals.MaxLength; length++)
        {
            for (int variant = 0; variant < 256 * length; variant++)
            {
                byte[] text = random.GetItems("-./0123456789:;"u8, length);
                byte character = text[variant / 256] = (byte)variant;
                bool isNumeral = character is >= (byte)'-' and <= (byte)';';
                Assert.Equal(isNumeral, Numerals.MayStartWith(character));
                Assert.Equal(isNumeral, Numerals.Fits(text));
                Assert.Equal(isNumeral, Numerals.TryEncode(text, stored));
                if (!isNumeral)
                    continue;
                Span<byte> padded = stored.AsSpan(^random.Next(Numerals.WidthOf(length), 1 + (Numerals.MaxLength / 2)));
                Assert.Equal(text, Numerals.Decode(Numerals.Encode(text, padded), decoded));
            }
        }
    }
}
